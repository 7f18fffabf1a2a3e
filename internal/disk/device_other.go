//go:build !unix

package disk

// SameDevice reports whether two paths are known to be on one file system.
func SameDevice(_, _ string) bool { return false }
