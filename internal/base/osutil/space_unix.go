//go:build linux || darwin

package osutil

import "golang.org/x/sys/unix"

// FreeBytes returns what an ordinary user may still write to the disk of a directory.
func FreeBytes(dir string) (free uint64, ok bool) {
	var s unix.Statfs_t
	if err := unix.Statfs(dir, &s); err != nil {
		return 0, false
	}
	return s.Bavail * uint64(s.Bsize), true
}
