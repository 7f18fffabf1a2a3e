package filetree

import (
	"context"
	"errors"
	"io/fs"
	"os"
)

// maxRereads is how often an object is read again because it has changed, as by a rotation.
const maxRereads = 3

// convertBesideOthers converts a file that other programs may replace or delete meanwhile. A plaintext that changes
// is not read again, since its writer is probably still at work.
func (r *run) convertBesideOthers(ctx context.Context, e entry, earlier []entry) (Author, error) {
	author, err := r.convertInTurn(ctx, e, earlier)
	for try := 0; try < maxRereads && r.Decrypt && errors.Is(err, errChanged); try++ {
		author, err = r.convertInTurn(ctx, e, earlier)
	}

	mayBeGone := errors.Is(err, fs.ErrNotExist) || errors.Is(err, errChanged)
	if mayBeGone && r.wasDeleted(e) {
		return Author{}, errDeleted
	}
	return author, err
}

// wasDeleted reports whether a listed file is gone from a directory that is still there, unlike one that was
// unmounted. If the directory is gone too, it may have been renamed, and the output would lack all of it. Only a
// verification accepts that below its arguments, as when a cleanup removes the directory of an old backup.
func (j *Job) wasDeleted(e entry) bool {
	if _, err := os.Lstat(e.in); !errors.Is(err, fs.ErrNotExist) {
		return false
	}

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
