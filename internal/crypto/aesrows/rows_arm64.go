//go:build arm64 && !purego

package aesrows

import "golang.org/x/sys/cpu"

var accelerated = cpu.ARM64.HasAES
