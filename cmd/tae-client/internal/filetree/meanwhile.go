package filetree

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/exit"
)

// maxRereads is how often an input is read again because it has changed, as by a rotation.
const maxRereads = 3

var errDirectoryGone = exit.With(exit.Input, errors.New("its directory was renamed, deleted or unmounted meanwhile; "+
	"check that the disk is mounted, and run the command again"))

// convertBesideOthers converts a file that other programs may replace, rename or delete meanwhile.
func (r *run) convertBesideOthers(ctx context.Context, e entry, earlier []entry) (Author, error) {
	author, err := r.convertInTurn(ctx, e, earlier)
	for try := 0; try < maxRereads && r.needsReread(err); try++ {
		author, err = r.convertInTurn(ctx, e, earlier)
	}

	mayBeGone := errors.Is(err, fs.ErrNotExist) || errors.Is(err, errChanged)
	if mayBeGone && e.dir != nil && isMissing(e.in) {
		return Author{}, r.whyGone(e)
	}
	return author, err
}

// needsReread is false for a plaintext that has changed in place, since its writer is probably still at work.
// One that has taken the name of another is complete.
func (j *Job) needsReread(err error) bool {
	changed := errors.Is(err, errChanged) || errors.Is(err, client.ErrChanged)
	return errors.Is(err, errReplaced) || j.Decrypt && changed
}

func isMissing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// whyGone returns the result for a listed file that no longer has its name.
func (j *Job) whyGone(e entry) error {
	if !j.directoryRemains(e) {
		return errDirectoryGone
	}
	if e.info == nil {
		return errDeleted
	}
	if name := e.dir.newNameOf(filepath.Base(e.in), e.info); name != "" {
		return exit.With(exit.Input, fmt.Errorf("it was renamed to %s meanwhile, which has no output; run the command again", quote(name)))
	}
	return errDeleted
}

// directoryRemains reports whether the directory of a missing file is still there, unlike one that was
// unmounted. If it is gone too, it may have been renamed, and the output would lack all of it. Only a
// verification accepts that below its arguments, as when a cleanup removes the directory of an old backup.
func (j *Job) directoryRemains(e entry) bool {
	for dir := e.dir; dir != nil; dir = dir.parent {
		now, err := os.Stat(dir.in)
		if err == nil {
			return os.SameFile(now, dir.info)
		}
		if !errors.Is(err, fs.ErrNotExist) || !j.onlyReads() {
			return false
		}
	}
	return false
}

// newNameOf returns the name that a file has taken in its directory since the listing, or "". A name that was
// listed does not count, since it has a result of its own, as when an application saves through a temporary file.
// Size and time must match too, because a new file may get the number of a deleted one.
func (d *directory) newNameOf(former string, info fs.FileInfo) string {
	d.mu.Lock()
	defer d.mu.Unlock()

	// One reading serves all the files that had gone by then.
	if _, stale := slices.BinarySearch(d.present, former); stale || d.added == nil {
		d.readAgain()
	}
	if found := d.added.find(info); found != nil {
		return found.Name()
	}
	return ""
}

func (d *directory) readAgain() {
	children, _ := os.ReadDir(d.in) // it was readable when it was listed
	d.present = namesOf(children)
	d.added = fileSet{}
	for _, child := range children {
		if _, listed := slices.BinarySearch(d.listed, child.Name()); listed {
			continue
		}
		if info, err := child.Info(); err == nil {
			d.added.add(info)
		}
	}
}

func namesOf(entries []fs.DirEntry) (names []string) {
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}
