package filetree

import "syscall"

// changeTimeOf is in nanoseconds.
func changeTimeOf(st *syscall.Stat_t) int64 { return st.Ctimespec.Nano() }
