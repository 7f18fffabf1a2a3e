package audit

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// surelyInPlace reports whether name still refers to the file, which has this size. It does not
// ask for timestamps as stat does: since Linux 6.13 that makes the next write update the inode.
// After false the caller must find out with stat.
func surelyInPlace(name string, file os.FileInfo, size int64) bool {
	const fields = unix.STATX_INO | unix.STATX_SIZE
	var now unix.Statx_t
	was, ok := file.Sys().(*syscall.Stat_t)
	return ok && unix.Statx(unix.AT_FDCWD, name, 0, fields, &now) == nil && now.Mask&fields == fields &&
		unix.Mkdev(now.Dev_major, now.Dev_minor) == uint64(was.Dev) && now.Ino == was.Ino && now.Size == uint64(size)
}
