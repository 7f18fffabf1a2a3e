//go:build !linux

package audit

import "os"

func surelyInPlace(string, os.FileInfo, int64) bool { return false }
