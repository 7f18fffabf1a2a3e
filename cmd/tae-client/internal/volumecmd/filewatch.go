package volumecmd

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/tae/tae/internal/base/ctxio"
)

const fileCheckPeriod = 5 * time.Second

var (
	errDetached = errors.New("its file was deleted or replaced, so a restart would not find what this server holds; " +
		"to save that, keep this server running, stop the guest, serve a new volume of the same size, " +
		"and copy the content with `nbdcopy --flush` (docs/volumes.md#save-the-content-of-a-running-server)")
	errStoppedDetached = errors.New("its file was deleted or replaced while it was served, " +
		"so a restart will not find the content that this server held")
)

// A fileWatcher warns when a served volume has lost its file's name. Writes still succeed then,
// but nobody would find them again. It is apart from the checks of the key, which wait for nodes.
type fileWatcher struct {
	detached func() bool
	warn     func(error)

	warned atomic.Bool // since the file last had its name
}

// run checks the file periodically until ctx ends.
func (w *fileWatcher) run(ctx context.Context) {
	for ctxio.Sleep(ctx, fileCheckPeriod) {
		w.check(errDetached)
	}
}

// finish reports what has happened since the last check. Call it before the volume is closed.
func (w *fileWatcher) finish() { w.check(errStoppedDetached) }

func (w *fileWatcher) check(warning error) {
	detached := w.detached()
	alreadyWarned := w.warned.Swap(detached)
	if detached && !alreadyWarned {
		w.warn(warning)
	}
}
