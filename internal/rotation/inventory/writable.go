package inventory

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tae/tae/internal/base/osutil"
	"github.com/tae/tae/internal/sql/sqlopen"
)

var checkWritable = osutil.CheckWritable

// warnIfUnwritable foresees a failure that would otherwise first show in the next epoch: until then
// there is nothing to write, and the store is clean.
func (v *visit) warnIfUnwritable() {
	if v.options.Delegate != nil { // a queue's workers write, and not this process
		return
	}
	if path, err := v.store.unwritable(); err != nil {
		v.warn(fmt.Errorf("cannot write %s: %w, so the store cannot be rotated to a new epoch; let this user write it, and under systemd add it to ReadWritePaths", path, err))
	}
}

// unwritable returns the path that keeps this process from rotating a local store, and why.
func (s *Store) unwritable() (path string, err error) {
	if s.Path != "" {
		return s.Path, writableSomewhere(s.Path)
	}
	file, _ := sqlopen.File(s.DB) // the pass reports a database that it cannot open
	if file == "" {
		return "", nil
	}
	if target, err := filepath.EvalSymlinks(file); err == nil {
		file = target
	}

	dir := filepath.Dir(file) // SQLite creates its journal there
	if err := checkWritable(dir); err != nil {
		return dir, err
	}
	return file, checkWritable(file)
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
