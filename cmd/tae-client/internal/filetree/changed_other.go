//go:build !unix

package filetree

import (
	"io/fs"
	"time"
)

func changedAfter(_ string, info fs.FileInfo, t time.Time) bool { return info.ModTime().After(t) }
