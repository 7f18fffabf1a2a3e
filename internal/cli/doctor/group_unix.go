//go:build unix

package doctor

import (
	"os"
	"slices"
	"syscall"
)

// inVolumeGroup recognizes what fsGroup leaves: dir is setgid, and the file belongs to a
// group of this process.
func inVolumeGroup(dir string, file os.FileInfo) bool {
	info, err := os.Stat(dir)
	st, ok := file.Sys().(*syscall.Stat_t)
	groups, _ := os.Getgroups() // on failure only the effective group counts
	return err == nil && ok && info.Mode()&os.ModeSetgid != 0 && slices.Contains(append(groups, os.Getegid()), int(st.Gid))
}
