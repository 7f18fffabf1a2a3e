package client

import (
	"context"
	"errors"
	"os"
	"slices"
	"syscall"
)

// Replacing a file takes two syncs, and re-encrypting it two round trips as well. Small files
// of a FileStore are therefore written together. Each is still synced and renamed on its own.

const (
	// parallelConversions is how many small files, or re-encrypted entries of a batch, are written at once.
	parallelConversions = 64
	// smallFile is the size in bytes up to which files are. Each takes its space a second time.
	smallFile = 1 << 20
)

// writtenTogether returns how many of the next entries of a plain Store are written at once. That
// is one, except for small files. These too wait until one has succeeded, so that a missing right
// is met only once.
func (r *rotation) writtenTogether(next []*entry) int {
	files, ok := r.store.(*fileRun)
	if !ok || !r.moved || r.crowded || r.o.Tokens != nil {
		return 1
	}
	alone := slices.IndexFunc(next, func(e *entry) bool { return r.goesAlone(files, e) })
	if alone < 0 {
		return len(next)
	}
	return max(alone, 1)
}

func (r *rotation) goesAlone(files *fileRun, e *entry) bool {
	if !e.hasPending() {
		return false
	}
	path := files.path(e.Name)
	info, err := os.Lstat(path)
	if err != nil || info.Size() > smallFile {
		return true
	}
	_, links := hardLinks(path, info)
	for m := range e.pending {
		spendsBudget := r.o.Reencrypt != nil && m.header.Mode.Ring() // also if it fails
		keptLink := links > 1 && r.unverified(m)                     // countLinks would count the kept copies of other names
		if spendsBudget || keptLink {
			return true
		}
	}
	return false
}

// writeNext writes the next entries of a plain Store, and returns how many. Files that are written
// together may fail by competing. These and all later ones then go alone.
func (r *rotation) writeNext(ctx context.Context, w *window, next []*entry) int {
	count := r.writtenTogether(next)
	r.finish(ctx, w, next[:count])
	if count == 1 {
		return 1
	}
	for _, e := range next[:count] {
		forNodes := r.o.Reencrypt != nil && Retryable(e.writeErr) // as under a rate limit
		if forNodes {
			r.outage.cause.Store(nil)
		}
		if forNodes || exhausted(e.writeErr) {
			r.crowded = true
			e.reopen()
		}
	}
	for i := 0; r.crowded && i < count; i++ {
		r.finish(ctx, w, next[i:i+1])
	}
	return count
}

// exhausted reports whether a write failed for lack of disk space or file descriptors.
func exhausted(err error) bool {
	errno, _ := errors.AsType[syscall.Errno](err)
	return slices.Contains([]syscall.Errno{syscall.ENOSPC, syscall.EDQUOT, syscall.EMFILE, syscall.ENFILE}, errno)
}
