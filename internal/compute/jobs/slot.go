package jobs

import (
	"crypto/subtle"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/tae/tae/internal/compute/wire"
	"github.com/tae/tae/protocol"
)

const (
	idleLimit = 30 * time.Second
	lifeLimit = 10 * time.Minute
	turnLimit = 2 * time.Minute // the life of a job that another client waits for
	pollLimit = 3 * time.Second // a waiting client that is silent for longer loses its position
)

var (
	errNoJob     = errors.New("unknown job; a job ends after 30 s idle, after 2 minutes or a lost connection if another client waits, and after 10 minutes")
	errSlotTaken = &protocol.Refusal{Code: protocol.CodeBusy, RetryAfter: 200, Text: "another compute job is running or waiting"}
)

// A slot holds the node's one job, and passes to clients in the order in which they asked.
// It is safe for concurrent use.
type slot struct {
	mu      sync.Mutex
	job     *job
	begun   time.Time
	expiry  *time.Timer
	gone    <-chan struct{} // closed when the connection ends over which the job was last used
	waiting []waiter        // at most one for each client
}

type waiter struct {
	client protocol.ClientKey
	asked  time.Time
}

// take installs j if it is its owner's turn and charge succeeds, so that waiting costs no
// quota.
func (s *slot) take(j *job, gone <-chan struct{}, charge func() error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	held := s.held()
	if held && s.job.owner == j.owner {
		return errSlotTaken // and not queued: the holder goes behind all who ask during its turn
	}
	if s.enqueue(j.owner) > 0 || held && time.Since(s.begun) < turnLimit {
		return errSlotTaken
	}
	s.waiting = s.waiting[1:]
	if err := charge(); err != nil {
		return err
	}
	s.vacate()
	s.job, s.begun = j, time.Now()
	s.gone = gone
	id := j.id // a stopped timer may linger, and must not keep the columns in memory
	s.expiry = time.AfterFunc(idleLimit, func() { s.release(id) })
	return nil
}

// held reports whether the slot has a job whose client is still connected. A command that abandons
// a slow node exits before its request to end the job gets through.
func (s *slot) held() bool {
	select {
	case <-s.gone:
		return false
	default:
		return s.job != nil
	}
}

// attach notes the connection over which a client goes on with its job.
func (s *slot) attach(j *job, gone <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.job == j {
		s.gone = gone
	}
}

// enqueue returns the number of clients that wait ahead of this one.
func (s *slot) enqueue(client protocol.ClientKey) int {
	s.waiting = slices.DeleteFunc(s.waiting, func(w waiter) bool { return time.Since(w.asked) > pollLimit })
	at := slices.IndexFunc(s.waiting, func(w waiter) bool { return w.client == client })
	if at < 0 {
		at, s.waiting = len(s.waiting), append(s.waiting, waiter{client: client})
	}
	s.waiting[at].asked = time.Now()
	return at
}

// find returns the client's job and restarts its idle time.
func (s *slot) find(client protocol.ClientKey, id wire.JobID) (*job, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.job == nil || s.job.owner != client || subtle.ConstantTimeCompare(s.job.id[:], id[:]) != 1 {
		return nil, errNoJob
	}
	s.expiry.Reset(min(idleLimit, lifeLimit-time.Since(s.begun)))
	return s.job, nil
}

func (s *slot) release(id wire.JobID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.job != nil && s.job.id == id {
		s.vacate()
	}
}

func (s *slot) vacate() {
	if s.job != nil {
		s.job.ended.Store(true)
		s.expiry.Stop()
		s.job = nil
	}
}
