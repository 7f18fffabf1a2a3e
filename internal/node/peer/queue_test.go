package peer

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// slowNodes responds after the delay of each place, and records the most calls under way to place 1.
type slowNodes struct {
	delay map[int]time.Duration

	mu         sync.Mutex
	open, most int
}

func (s *slowNodes) count(to, change int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if to == 1 {
		s.open += change
		s.most = max(s.most, s.open)
	}
}

func (s *slowNodes) Call(ctx context.Context, to int, _ []byte) ([]byte, error) {
	s.count(to, 1)
	defer s.count(to, -1)
	select {
	case <-time.After(s.delay[to]):
		return OK(nil), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func TestQueue(t *testing.T) {
	const calls = 50 * queueWidth
	for name, c := range map[string]struct {
		delay, longest time.Duration
		failures       int64
	}{
		"slow, so the calls outlast their timeout together": {time.Second, 50 * time.Second, 0},
		"silent, so they do not time out one after another": {time.Hour, 2 * CallTimeout, calls},
	} {
		synctest.Test(t, func(t *testing.T) {
			nodes := &slowNodes{delay: map[int]time.Duration{1: c.delay}}
			q, begun := NewQueue(t.Context(), nodes), time.Now()
			var failures atomic.Int64
			var group sync.WaitGroup
			for range calls {
				group.Go(func() {
					if _, err := Ask(t.Context(), q, 1, nil); err != nil {
						failures.Add(1)
					}
				})
			}
			synctest.Wait()
			if _, err := Ask(t.Context(), q, 2, nil); err != nil || time.Since(begun) > 0 {
				t.Errorf("%s: another node's call took %v: %v", name, time.Since(begun), err)
			}
			group.Wait()
			if took := time.Since(begun); failures.Load() != c.failures || took > c.longest || nodes.most != queueWidth {
				t.Errorf("%s: %d failures after %v, with %d calls at once", name, failures.Load(), took, nodes.most)
			}
		})
	}
}
