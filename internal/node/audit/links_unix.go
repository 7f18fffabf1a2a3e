//go:build unix

package audit

import (
	"os"
	"syscall"
)

// hasOneName reports whether no hard link shares the file.
func hasOneName(file os.FileInfo) bool {
	st, ok := file.Sys().(*syscall.Stat_t)
	return ok && st.Nlink == 1
}
