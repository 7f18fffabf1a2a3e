//go:build unix && !linux

package atomicfile

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// SetModTime sets the modification time of an open file or directory, to a microsecond. It goes by
// the descriptor, since the directory's owner could put a link in a name's place.
func SetModTime(f *os.File, t time.Time) error {
	accessed := unix.NsecToTimeval(time.Now().UnixNano())
	modified := unix.NsecToTimeval(t.UnixNano())
	return unix.Futimes(int(f.Fd()), []unix.Timeval{accessed, modified})
}
