// Package filewatch tells when a file has changed.
package filewatch

import (
	"context"
	"os"
	"time"
)

// interval is how often a file is examined.
const interval = time.Second

// Watch calls load at first and after each change of a file, until ctx ends. It waits until
// the file has been stable for an interval, since a partial copy may be valid.
func Watch(ctx context.Context, file string, load func()) {
	var seen, loaded os.FileInfo
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(interval):
		}
		info, err := os.Stat(file)
		if err != nil || !info.Mode().IsRegular() {
			continue
		}
		if unchanged(info, seen) && !unchanged(info, loaded) {
			loaded = info
			load()
		}
		seen = info
	}
}

func unchanged(now, before os.FileInfo) bool {
	return os.SameFile(now, before) && now.Size() == before.Size() && now.Mode() == before.Mode() && now.ModTime().Equal(before.ModTime())
}
