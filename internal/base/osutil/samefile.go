package osutil

import (
	"io/fs"
	"os"
	"runtime"
)

// SameFile is os.SameFile for files that may be pipes or terminals. Windows gives those no identity, so
// os.SameFile takes them all for one. Here, they match nothing on Windows. A nil argument never matches.
func SameFile(a, b fs.FileInfo) bool { return sameFileOn(runtime.GOOS, a, b) }

func sameFileOn(system string, a, b fs.FileInfo) bool {
	if !os.SameFile(a, b) {
		return false
	}
	isStream := (a.Mode()|b.Mode())&(fs.ModeNamedPipe|fs.ModeCharDevice) != 0
	return system != "windows" || !isStream
}
