//go:build unix

package osutil

import (
	"errors"

	"golang.org/x/sys/unix"
)

// CheckWritable returns an error if a read-only mount or a permission keeps this process from writing
// a file or a directory. It writes nothing, and returns nil if it cannot tell.
func CheckWritable(path string) error {
	err := unix.Access(path, unix.W_OK)
	if errors.Is(err, unix.EACCES) { // access ignores the capabilities of a user other than root
		err = unix.Faccessat(unix.AT_FDCWD, path, unix.W_OK, unix.AT_EACCESS)
	}
	if errors.Is(err, unix.EROFS) || errors.Is(err, unix.EACCES) {
		return err
	}
	return nil
}
