//go:build unix

package disk

import (
	"os"
	"syscall"
)

// SameDevice reports whether two paths are known to be on one file system.
func SameDevice(a, b string) bool {
	x, err1 := os.Stat(a)
	y, err2 := os.Stat(b)
	return err1 == nil && err2 == nil && x.Sys().(*syscall.Stat_t).Dev == y.Sys().(*syscall.Stat_t).Dev
}
