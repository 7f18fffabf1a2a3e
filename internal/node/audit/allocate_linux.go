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

// allocationEndsCompression reports whether dir is on btrfs, which never compresses a file that was given blocks in advance.
func allocationEndsCompression(dir string) (bool, error) {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return false, err
	}
	return uint32(fs.Type) == unix.BTRFS_SUPER_MAGIC, nil
}
