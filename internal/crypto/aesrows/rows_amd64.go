//go:build amd64 && !purego

package aesrows

import "github.com/klauspost/cpuid/v2"

var accelerated = cpuid.CPU.Supports(cpuid.AESNI, cpuid.AVX)
