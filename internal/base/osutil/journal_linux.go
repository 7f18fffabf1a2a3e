package osutil

import (
	"fmt"
	"os"
	"syscall"
)

// IsJournal reports whether systemd has connected f to the journal, as systemd.exec(5) describes. The
// variable alone does not tell, since a process inherits it also if its output is redirected.
func IsJournal(f *os.File) bool {
	stream := os.Getenv("JOURNAL_STREAM")
	if stream == "" {
		return false
	}
	info, err := f.Stat()
	if err != nil {
		return false
	}
	s, known := info.Sys().(*syscall.Stat_t)
	return known && stream == fmt.Sprintf("%d:%d", s.Dev, s.Ino)
}
