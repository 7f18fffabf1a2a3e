//go:build !unix

package atomicfile

import (
	"os"
	"time"
)

// SetModTime sets the modification time of an open file or directory.
func SetModTime(f *os.File, t time.Time) error { return os.Chtimes(f.Name(), time.Time{}, t) }
