package client

import (
	"context"
	"fmt"
	"sync"

	"github.com/tae/tae/protocol"
)

// maxLocks bounds the memory. A client with so many failures is under attack, and
// decrypts no more lattice objects.
const maxLocks = 1 << 20

// lockedObjects has the lattice objects that have failed verification, by their first identity.
// It is safe for concurrent use.
type lockedObjects struct {
	mu   sync.Mutex
	list map[protocol.Identity]*objectLock
}

// An objectLock is lifted only if every failure turns out to be that of a node. Several
// decryptions of one object may be under way.
type objectLock struct {
	pending int           // failures that await their verdict
	final   bool          // some failure was not explained
	decided chan struct{} // closed when the lock is lifted or becomes final
}

// await returns nil once the object is not locked. It waits for the verdicts that are under way.
func (l *lockedObjects) await(ctx context.Context, id protocol.Identity) error {
	for {
		decided, final := l.lookUp(id)
		if final {
			return fmt.Errorf("%w: %w", ErrAuthentication, ErrLocked)
		}
		if decided == nil {
			return nil
		}

		select {
		case <-decided:
		case <-ctx.Done():
			return fmt.Errorf("waiting for another reader to verify the object: %w", ctx.Err())
		}
	}
}

// lookUp returns nil and false for an object that is not locked.
func (l *lockedObjects) lookUp(id protocol.Identity) (decided <-chan struct{}, final bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.list) >= maxLocks {
		return nil, true
	}
	if lock := l.list[id]; lock != nil {
		return lock.decided, lock.final
	}
	return nil, false
}

// add locks an object after a failure. The caller must then call settle.
func (l *lockedObjects) add(id protocol.Identity) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.list == nil {
		l.list = map[protocol.Identity]*objectLock{}
	}
	if l.list[id] == nil {
		l.list[id] = &objectLock{decided: make(chan struct{})}
	}
	l.list[id].pending++
}

// settle gives the verdict on one failure. Anything but a verified object makes the lock final,
// also a reader that was cancelled: the storage has seen the failure all the same.
func (l *lockedObjects) settle(id protocol.Identity, verified bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	lock := l.list[id]
	lock.pending--

	switch {
	case lock.final:
	case !verified:
		lock.final = true
		close(lock.decided)
		lock.decided = nil // a final lock stays in memory
	case lock.pending == 0:
		delete(l.list, id)
		close(lock.decided)
	}
}
