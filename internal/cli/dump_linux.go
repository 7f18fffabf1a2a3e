package cli

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// noDumps keeps the memory of the process, which holds keys and plaintexts, out of core
// dumps and away from other processes of the same user: one that is not dumpable can be
// neither traced nor read through /proc but by root. The limit alone would not do, since
// the kernel passes dumps to a program in core_pattern whatever it is.
func noDumps() error {
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return fmt.Errorf("cannot disable core dumps (%w); a dump could contain keys", err)
	}
	// It may be refused where a service manager has set it and filters system calls.
	_ = unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{})
	return nil
}
