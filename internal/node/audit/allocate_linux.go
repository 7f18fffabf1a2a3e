package audit

import (
	"os"

	"golang.org/x/sys/unix"
)

// allocate gives a range of a file its blocks, and leaves the file's size as it is.
func allocate(f *os.File, offset, length int64) error {
	for {
		if err := unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, offset, length); err != unix.EINTR {
			return err
		}
	}
}
