//go:build unix

package atomicfile

import (
	"fmt"
	"io/fs"
	"syscall"
)

// accessOf describes who may use the file that info describes: its mode, owner and group, and any ACL or label.
func accessOf(path string, info fs.FileInfo) string {
	stat := info.Sys().(*syscall.Stat_t)
	return fmt.Sprintf("%o %d:%d %s", info.Mode(), stat.Uid, stat.Gid, accessAttributes(path))
}
