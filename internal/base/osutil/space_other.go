//go:build !linux && !darwin

package osutil

// FreeBytes is not known on this system.
func FreeBytes(string) (free uint64, ok bool) { return 0, false }
