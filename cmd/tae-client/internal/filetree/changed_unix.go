//go:build unix

package filetree

import (
	"io/fs"
	"time"

	"golang.org/x/sys/unix"
)

// changedAfter reports whether a file was written, renamed or otherwise changed after t. Its
// modification time does not tell: mv, cp -p and tar put a file with an old one in its place.
func changedAfter(path string, info fs.FileInfo, t time.Time) bool {
	var st unix.Stat_t
	return info.ModTime().After(t) || unix.Stat(path, &st) != nil || time.Unix(st.Ctim.Unix()).After(t)
}
