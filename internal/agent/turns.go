package agent

import (
	"container/list"
	"context"
	"sync"
	"time"
)

// newestFirstFor is how long a loss reverses the order of a queue. It is short, since the oldest
// requests get no turn meanwhile, and some of their callers may be patient.
const newestFirstFor = time.Second

// turns is a weighted semaphore. Requests wait in order of arrival, except after NoteLoss. It is safe for
// concurrent use.
type turns struct {
	mu          sync.Mutex
	free        int64
	waiting     list.List // of *waiter, oldest first
	newestUntil time.Time
}

type waiter struct {
	n     int64
	ready chan struct{}
}

// TryAcquire takes n units if they are free, and nobody waits.
func (t *turns) TryAcquire(n int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.free < n || t.waiting.Len() > 0 {
		return false
	}
	t.free -= n
	return true
}

// Acquire waits for n units. If ctx ends first, it takes none, and returns the error of ctx.
func (t *turns) Acquire(ctx context.Context, n int64) error {
	w := &waiter{n: n, ready: make(chan struct{})}
	t.mu.Lock()
	at := t.waiting.PushBack(w)
	t.grant()
	t.mu.Unlock()

	select {
	case <-w.ready:
		return nil
	case <-ctx.Done():
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	select {
	case <-w.ready:
		t.free += n
	default:
		t.waiting.Remove(at)
	}
	t.grant()
	return ctx.Err()
}

// Release returns n units.
func (t *turns) Release(n int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.free += n
	t.grant()
}

// NoteLoss records that a request that had queued has lost its caller. In order of arrival, each further
// one would get its turn when its caller is about to leave. So for a while, the newest goes first.
func (t *turns) NoteLoss() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.newestUntil = time.Now().Add(newestFirstFor)
}

// grant serves the waiters whose turn has come. Smaller requests do not pass one that does not fit, or
// they would starve it. The caller holds mu.
func (t *turns) grant() {
	for t.waiting.Len() > 0 {
		next := t.waiting.Front()
		if time.Now().Before(t.newestUntil) {
			next = t.waiting.Back()
		}
		w := next.Value.(*waiter)
		if t.free < w.n {
			return
		}
		t.free -= w.n
		t.waiting.Remove(next)
		close(w.ready)
	}
}
