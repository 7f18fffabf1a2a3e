//go:build unix

package osutil

import "syscall"

// DescriptorLimit returns how many files the process may have open, or 0 if that is not known.
func DescriptorLimit() uint64 {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return 0
	}
	return uint64(limit.Cur)
}
