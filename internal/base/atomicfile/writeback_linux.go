package atomicfile

import (
	"os"

	"golang.org/x/sys/unix"
)

// startWriteback starts writing dirty pages to disk without waiting for them. It is a hint:
// the sync in Commit still reports every write error.
func startWriteback(f *os.File) {
	if conn, err := f.SyscallConn(); err == nil {
		_ = conn.Control(func(fd uintptr) { _ = unix.SyncFileRange(int(fd), 0, 0, unix.SYNC_FILE_RANGE_WRITE) })
	}
}
