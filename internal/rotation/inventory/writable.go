package inventory

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/tae/tae/internal/base/osutil"
)

var checkWritable = osutil.CheckWritable

// warnIfUnwritable foresees a failure that would otherwise first show in the next epoch: until then
// there is nothing to write, and the store is clean.
func (v *visit) warnIfUnwritable() {
	path := v.store.Path
	if file, isFile := strings.CutPrefix(v.store.DB, "sqlite:"); isFile {
		path = file
	}
	if path == "" || v.options.Delegate != nil { // a queue's workers write, and not this process
		return
	}
	if err := writableSomewhere(path); err != nil {
		v.warn(fmt.Errorf("cannot write %s: %w, so it cannot be rotated to a new epoch; let this user write it, and under systemd add it to ReadWritePaths", path, err))
	}
}

// writableSomewhere returns an error only if nothing at path can be written. A store may keep its objects
// below a directory that is not writable, and a file is either replaced or written in place.
func writableSomewhere(path string) error {
	refusal := checkWritable(path)
	if refusal == nil {
		return nil
	}
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return checkWritable(filepath.Dir(path))
	}

	// The pass reports what cannot be listed.
	_ = fs.WalkDir(os.DirFS(path), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && checkWritable(filepath.Join(path, name)) == nil {
			refusal = nil
			return fs.SkipAll
		}
		return nil
	})
	return refusal
}
