package client

import (
	"io"
	"sync"
	"sync/atomic"
)

// A latch lets one goroutine end a stream while another is in a call, as net/http does with a request's
// body. That call may be blocked in its source or destination, so nobody waits for it: it cleans up when it returns.
type latch struct {
	busy    sync.Mutex // held by a call, and while the stream is cleaned up
	stopped atomic.Bool
}

// stop calls cleanUp, or leaves that to the call under way. cleanUp may be called more than once.
func (l *latch) stop(cleanUp func() error) error {
	l.stopped.Store(true)
	if !l.busy.TryLock() {
		return nil
	}
	defer l.busy.Unlock()
	return cleanUp()
}

// enter begins a call. It may overtake the end of an earlier one, to which stop has left cleanUp.
func (l *latch) enter(cleanUp func() error) {
	l.busy.Lock()
	if l.stopped.Load() {
		_ = cleanUp()
	}
}

// leave ends a call, which has locked busy.
func (l *latch) leave(cleanUp func() error) {
	l.busy.Unlock()
	if l.stopped.Load() {
		_ = l.stop(cleanUp)
	}
}

// latched is a source or a destination that fails with err once its latch is stopped.
type latched struct {
	latch *latch
	err   error
	src   io.Reader
	dst   io.Writer
}

func (l latched) Read(p []byte) (int, error) {
	if l.latch.stopped.Load() {
		return 0, l.err
	}
	return l.src.Read(p)
}

func (l latched) Write(p []byte) (int, error) {
	if l.latch.stopped.Load() {
		return 0, l.err
	}
	return l.dst.Write(p)
}
