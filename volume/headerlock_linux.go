package volume

import "golang.org/x/sys/unix"

// Two advisory locks, each on one byte that no volume has, let Rewrap work beside a server
// (docs/spec/retirement.md). They belong to the open file, like the lock on the whole volume.
const (
	headerByte = 1 << 62        // held by whoever relies on the header, or writes it
	servedByte = headerByte + 2 // held by a server that no longer does
)

func (f *file) byteLock(command int, kind int16, offset int64) (*unix.Flock_t, error) {
	lock := &unix.Flock_t{Type: kind, Start: offset, Len: 1}
	return lock, unix.FcntlFlock(f.Fd(), command, lock)
}

// lockHeader ignores a file system without such locks, where no volume counts as served.
func (f *file) lockHeader(a access) error {
	kind := int16(unix.F_WRLCK)
	if a == shared {
		kind = unix.F_RDLCK
	}
	if _, err := f.byteLock(unix.F_OFD_SETLK, kind, headerByte); err == unix.EAGAIN {
		return ErrLocked
	}
	return nil
}

// releaseHeader leaves the header to Rewrap. If that fails, Rewrap reports ErrLocked.
func (f *file) releaseHeader() {
	if _, err := f.byteLock(unix.F_OFD_SETLK, unix.F_RDLCK, servedByte); err == nil {
		_, _ = f.byteLock(unix.F_OFD_SETLK, unix.F_UNLCK, headerByte)
	}
}

// served reports whether a server has the volume open and has released its header.
func (f *file) served() bool {
	lock, err := f.byteLock(unix.F_OFD_GETLK, unix.F_WRLCK, servedByte)
	return err == nil && lock.Type == unix.F_RDLCK && lock.Start == servedByte
}
