package volume

import (
	"slices"
	"sync"
)

// A rangeLock is a reader/writer lock for ranges of bytes. Claims that conflict are granted in
// the order of their arrival, so none starves. A goroutine must hold at most one.
type rangeLock struct {
	mu       sync.Mutex
	released sync.Cond
	claims   []claim // held or waiting, oldest first
	issued   ticket
}

// A ticket identifies a claim.
type ticket uint64

type claim struct {
	start, end int64
	writes     bool
	ticket     ticket
}

func (c claim) conflictsWith(other claim) bool {
	overlaps := c.start < other.end && other.start < c.end
	return overlaps && (c.writes || other.writes)
}

func newRangeLock() *rangeLock {
	l := &rangeLock{}
	l.released.L = &l.mu
	return l
}

// lock waits until no earlier claim conflicts with c, and returns the ticket for unlock.
func (l *rangeLock) lock(c claim) ticket {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.issued++
	c.ticket = l.issued
	l.claims = append(l.claims, c)
	for slices.ContainsFunc(l.claims[:l.index(c.ticket)], c.conflictsWith) {
		l.released.Wait()
	}
	return c.ticket
}

func (l *rangeLock) unlock(t ticket) {
	l.mu.Lock()
	defer l.mu.Unlock()

	i := l.index(t)
	l.claims = slices.Delete(l.claims, i, i+1)
	l.released.Broadcast()
}

func (l *rangeLock) index(t ticket) int {
	return slices.IndexFunc(l.claims, func(c claim) bool { return c.ticket == t })
}
