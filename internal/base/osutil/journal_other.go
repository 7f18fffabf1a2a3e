//go:build !linux

package osutil

import "os"

// IsJournal is false, since only Linux has systemd.
func IsJournal(*os.File) bool { return false }
