//go:build !linux && !darwin

package atomicfile

import (
	"io"
	"io/fs"
	"os"
)

// MarkFinished does nothing without extended attributes.
func MarkFinished(io.Writer) {}

// IsMarkedFinished reports whether the file is as MarkFinished left it.
func IsMarkedFinished(*os.File, fs.FileInfo) bool { return false }

// ChangedSinceFinished cannot tell without extended attributes.
func ChangedSinceFinished(string, fs.FileInfo) bool { return false }

func (f *File) writeRecords() {}
