// Package filewatch tells when files have changed and can be loaded.
//
// It polls their content. Notifications miss a swapped symbolic link and network file systems,
// and modification times miss a copy that preserves them.
package filewatch

import (
	"context"
	"errors"
	"time"

	"github.com/tae/tae/internal/base/ctxio"
)

// Settle is how long a server's files must be stable before it loads them. It leaves a
// deployment tool time to write several files that belong together.
const Settle = 5 * time.Second

const (
	interval = time.Second // between two looks at the files
	patience = time.Minute // before a failed load is repeated, or ceaseless change is reported
)

// A Watcher follows files that are loaded together.
type Watcher struct {
	Files []string
	// Settle is how long the content of all files must be stable, since a part of a file may be valid.
	Settle time.Duration
	// Load is called when the files first are stable, and after each change. It reads them
	// through the snapshot. It is called again after an error, whose cause may pass.
	Load func(Snapshot) error
	// Report receives the errors of Load, but not the same one twice for the same content.
	Report func(error)
}

// Run watches the files until ctx ends. Load and Report are called in its goroutine.
func (w Watcher) Run(ctx context.Context) {
	var (
		seen      = Look(w.Files...)
		changedAt = time.Now() // when the content last changed
		stableAt  = time.Now() // when it was last found stable, or reported as unstable
		loadAt    = time.Now() // zero if no load is due
		reported  string
	)
	for ctxio.Sleep(ctx, interval) {
		before, now := seen, time.Now()
		seen = Look(w.Files...)
		if !seen.sameContent(before) {
			changedAt = now
			reported = ""
		}
		if !seen.untouched(before) { // the same content may have become readable, or been away meanwhile
			loadAt = now
		}

		snapshot := seen
		switch {
		case now.Sub(changedAt) >= w.Settle:
		case now.Sub(stableAt) >= patience && changedAt.Equal(now):
			snapshot = seen.unstable(before)
		default:
			continue
		}
		stableAt = now
		if loadAt.IsZero() || now.Before(loadAt) {
			continue
		}

		err := w.Load(snapshot)
		switch {
		case err == nil:
			loadAt = time.Time{}
			reported = ""
			continue
		case errors.Is(err, ErrChanged):
			continue
		case errors.Is(err, ErrUnfinished):
			loadAt = now.Add(w.Settle)
		default:
			loadAt = now.Add(patience)
		}
		if err.Error() != reported {
			reported = err.Error()
			w.Report(err)
		}
	}
}
