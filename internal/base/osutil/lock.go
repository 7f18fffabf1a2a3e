// Package osutil provides private Unix sockets, file locks, owners of files, the limit on open files,
// and the notification of systemd.
package osutil

import (
	"errors"
	"os"
)

// ErrLocked means that another open file, in this process or another, has a conflicting lock.
var ErrLocked = errors.New("locked by another process")

// Lock takes an exclusive lock on f without waiting. It lasts until f is closed or the process
// ends. On a system without file locks the error is errors.ErrUnsupported.
func Lock(f *os.File) error { return lock(f, true) }

// LockShared is like Lock, but conflicts only with exclusive locks.
func LockShared(f *os.File) error { return lock(f, false) }
