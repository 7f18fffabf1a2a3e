package filewatch

import (
	"os"

	"golang.org/x/sys/unix"
)

// hasWriter reports whether a process is known to have the file open for writing. Linux then
// refuses a read lease (fcntl(2)). It answers only the file's owner. A lease ends when f is closed.
func hasWriter(f *os.File) bool {
	var fs unix.Statfs_t
	if err := unix.Fstatfs(int(f.Fd()), &fs); err != nil {
		return false
	}
	switch uint32(fs.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.TMPFS_MAGIC, unix.OVERLAYFS_SUPER_MAGIC:
		// A writer that meets the lease raises a signal here. Unlike SIGIO, this one ends no process.
		if _, err := unix.FcntlInt(f.Fd(), unix.F_SETSIG, int(unix.SIGURG)); err != nil {
			return false
		}
		_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_RDLCK)
		return err == unix.EAGAIN
	}
	return false // a network file system also refuses a lease that its server has not delegated
}
