//go:build unix

package volume

import (
	"io/fs"
	"syscall"
)

// unlinked reports whether an open file has no name left.
func unlinked(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && stat.Nlink == 0
}
