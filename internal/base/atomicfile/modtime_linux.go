package atomicfile

import (
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// SetModTime sets the modification time of an open file or directory. It goes by the descriptor, since the
// directory's owner could put a link in a name's place. Package unix has no futimens, and its Futimes needs /proc.
func SetModTime(f *os.File, t time.Time) error {
	times := [2]unix.Timespec{{Nsec: unix.UTIME_OMIT}, unix.NsecToTimespec(t.UnixNano())}
	if _, _, errno := unix.Syscall6(unix.SYS_UTIMENSAT, f.Fd(), 0, uintptr(unsafe.Pointer(&times)), 0, 0, 0); errno != 0 {
		return errno
	}
	return nil
}
