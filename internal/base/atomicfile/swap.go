package atomicfile

import (
	"io/fs"
	"os"
)

// A check reports whether the file at path, which info describes, may be discarded.
type check func(path string, info fs.FileInfo) bool

// checkAndRename is swap for a system that cannot exchange two names. What another program does
// between its two steps is lost.
func checkAndRename(temp, target string, unchanged check) error {
	info, err := os.Lstat(target)
	if err != nil {
		return err
	}
	if !unchanged(target, info) {
		return ErrChanged
	}
	return os.Rename(temp, target)
}
