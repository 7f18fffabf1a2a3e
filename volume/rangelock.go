package volume

import (
	"slices"
	"sync"
)

// A rangeLock is a reader/writer lock for ranges of bytes. Claims that conflict are granted in
// the order of their arrival, so none starves. A goroutine must hold at most one.
type rangeLock struct {
	mu     sync.Mutex
	claims []claim // held or waiting, oldest first
	issued ticket
}

// A ticket identifies a claim.
type ticket uint64

type claim struct {
	start, end int64
	writes     bool

	ticket   ticket
	blockers int           // the earlier claims that conflict with this one
	granted  chan struct{} // closed when the last blocker has gone; nil if there was none
}

func (c *claim) conflictsWith(other *claim) bool {
	overlaps := c.start < other.end && other.start < c.end
	return overlaps && (c.writes || other.writes)
}

// lock waits until no earlier claim conflicts with c, and returns the ticket for unlock.
func (l *rangeLock) lock(c claim) ticket {
	c = l.enqueue(c)
	if c.granted != nil {
		<-c.granted
	}
	return c.ticket
}

func (l *rangeLock) enqueue(c claim) claim {
	l.mu.Lock()
	defer l.mu.Unlock()

	for i := range l.claims {
		if c.conflictsWith(&l.claims[i]) {
			c.blockers++
		}
	}
	if c.blockers > 0 {
		c.granted = make(chan struct{})
	}

	l.issued++
	c.ticket = l.issued
	l.claims = append(l.claims, c)
	return c
}

// unlock wakes only the claims that it grants. If every waiter searched the queue again, a call
// would cost the square of their number.
func (l *rangeLock) unlock(t ticket) {
	l.mu.Lock()
	defer l.mu.Unlock()

	held := slices.IndexFunc(l.claims, func(c claim) bool { return c.ticket == t })
	for i := held + 1; i < len(l.claims); i++ {
		later := &l.claims[i]
		if !later.conflictsWith(&l.claims[held]) {
			continue
		}
		later.blockers--
		if later.blockers == 0 {
			close(later.granted)
		}
	}
	l.claims = slices.Delete(l.claims, held, held+1)
}
