package console

import (
	"context"
	"sync"
	"time"

	"github.com/tae/tae/internal/cli/doctor"
	"github.com/tae/tae/internal/node/admin"
)

const (
	peerWait   = 2 * time.Second
	nodeWait   = 7 * time.Second  // above the node's own wait for its peers
	refreshAge = 2 * time.Second  // an older snapshot is renewed in the background
	maxAge     = 10 * time.Second // an older snapshot is not served
)

// A snapshot is one observation of the node. It is immutable.
type snapshot struct {
	*doctor.Observation
	At       time.Time
	LastSeen time.Time // when the node last responded, if ever

	epochs  []admin.KeysetInfo // as of LastSeen
	keysets []keysetRow
}

// A source shares observations among requests, and makes none while no page is open.
type source struct {
	observe func(context.Context) *doctor.Observation

	mu      sync.Mutex
	latest  snapshot
	renewed chan struct{} // nil unless an observation is in progress
}

func (s *source) get() snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	age := time.Since(s.latest.At).Abs()
	if age > refreshAge && s.renewed == nil {
		s.renewed = make(chan struct{})
		go s.renew(s.latest)
	}
	if renewed := s.renewed; age > maxAge {
		s.mu.Unlock()
		<-renewed
		s.mu.Lock()
	}
	return s.latest
}

func (s *source) renew(next snapshot) {
	ctx, cancel := context.WithTimeout(context.Background(), nodeWait)
	defer cancel()
	next.Observation = s.observe(ctx)
	next.At = time.Now().Round(0) // the monotonic clock stops during a suspend
	if next.Status != nil {
		next.LastSeen, next.epochs = next.At, next.Status.Keysets
	}
	next.keysets = keysetRows(next)
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.renewed)
	s.latest, s.renewed = next, nil
}
