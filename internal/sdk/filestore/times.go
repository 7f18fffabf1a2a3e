package filestore

import (
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/tae/tae/internal/base/atomicfile"
)

// timeStep is what a rotation adds to a modification time. A cleanup job then still knows the file's age, and a mirror
// that compares times sees a change, even on FAT, which counts in steps of 2 s, and with a tolerance of one such step.
const timeStep = 4 * time.Second

// rotatedTime returns the modification time for the successor of a file, or zero for the present time.
func (s *Store) rotatedTime(old fs.FileInfo) time.Time {
	if s.NewTimes {
		return time.Time{}
	}
	return old.ModTime().Add(timeStep)
}

// KeepAge gives a file that was rotated in place, as a volume is, the time of a replaced one. before describes
// its former state. A file that is in use keeps the present time.
func KeepAge(path string, before fs.FileInfo) error {
	if !before.Mode().IsRegular() || atomicfile.HasWriter(path) {
		return nil
	}
	if err := os.Chtimes(path, time.Time{}, before.ModTime().Add(timeStep)); err != nil {
		return fmt.Errorf("cannot preserve the age of a volume: %w", err)
	}
	return nil
}

// clockTick is how far the time of a file may lag behind the clock.
const clockTick = 20 * time.Millisecond

// noteReplacement remembers a file whose rotated time would pass for a change during the run. The caller holds s.mu.
func (s *Run) noteReplacement(name string, old fs.FileInfo) {
	if rotated := s.rotatedTime(old); rotated.After(s.began) {
		s.advanced[filepath.Clean(s.Path(name))] = rotated
	}
}

// noteDirectory remembers the time of a file's directory, before the run first changes it.
func (s *Run) noteDirectory(path string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	dir := filepath.Dir(path)
	if _, noted := s.directories[dir]; noted || s.NewTimes {
		return
	}
	if info, err := os.Stat(dir); err == nil { // otherwise the replacement fails
		s.directories[dir] = info.ModTime()
	}
}

// RestoreDirectoryTimes keeps the directories in which the run has replaced or removed files from looking new.
func (s *Run) RestoreDirectoryTimes() {
	var failures []error
	for _, dir := range slices.Backward(slices.Sorted(maps.Keys(s.directories))) { // a directory before its parent
		err := s.restoreDirectoryTime(dir)
		if err != nil && !os.IsNotExist(err) {
			failures = append(failures, fmt.Errorf("%s: %w", dir, err))
		}
	}

	if len(failures) > 0 && s.warn != nil {
		s.warn(fmt.Errorf("cannot preserve the age of %d directories, which a cleanup by age then takes for new, such as %w", len(failures), failures[0]))
	}
}

func (s *Run) restoreDirectoryTime(path string) error {
	dir, err := os.Open(path + string(filepath.Separator)) // it must still be a directory
	if err != nil {
		return err
	}
	defer dir.Close()

	newest, err := s.newestChange(dir)
	if err != nil {
		return err
	}
	return atomicfile.SetModTime(dir, directoryTime(s.directories[path], newest, time.Now()))
}

// newestChange returns the latest time of the entries that others have modified during the run, or zero.
func (s *Run) newestChange(dir *os.File) (newest time.Time, _ error) {
	const batch = 1024 // bounds the memory
	for {
		entries, err := dir.Readdir(batch)
		if err == io.EOF {
			return newest, nil
		}
		if err != nil {
			return time.Time{}, err
		}

		for _, e := range entries {
			if e.ModTime().After(newest) && s.modifiedByOthers(dir.Name(), e) {
				newest = e.ModTime()
			}
		}
	}
}

func (s *Run) modifiedByOthers(dir string, entry fs.FileInfo) bool {
	if !entry.ModTime().After(s.began) {
		return false
	}
	rotated := s.advanced[filepath.Join(dir, entry.Name())]
	return entry.ModTime().Sub(rotated).Abs() > time.Microsecond // the precision of SetModTime
}

// directoryTime returns the time for a directory after a rotation. It is no older than an entry that an
// application has written meanwhile, which a cleanup would delete with the directory. It is not in the
// future either, where one wrong entry or many short runs would take it.
func directoryTime(former, newestEntry, now time.Time) time.Time {
	result := former.Add(timeStep)
	if newestEntry.After(result) {
		result = newestEntry
	}
	if result.After(now) {
		return now
	}
	return result
}
