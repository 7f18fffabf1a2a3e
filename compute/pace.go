package compute

import (
	"context"
	"sync"
	"time"

	"github.com/tae/tae/internal/base/ctxio"
)

// A pace tells which nodes lag behind the others. No fixed limit would do, since a visit takes
// from milliseconds to minutes, depending on the tables and on the client's own link.
// It is safe for concurrent use.
type pace struct {
	known chan struct{} // closed once usual is final

	mu      sync.Mutex
	missing int           // visits that must yet succeed
	usual   time.Duration // the longest of those that have
}

// newPace returns a pace that is set by the first visits to succeed.
func newPace(visits int) *pace { return &pace{known: make(chan struct{}), missing: visits} }

// watch runs a visit. If that takes twice as long as usual, and at least grace longer, watch
// calls lags on another goroutine.
func (p *pace) watch(visit func() error, lags func()) error {
	began := time.Now()
	running, stop := context.WithCancel(context.Background())
	defer stop()
	go func() {
		select {
		case <-running.Done():
		case <-p.known:
			limit := p.usual + max(p.usual, grace)
			if ctxio.Sleep(running, limit-time.Since(began)) {
				lags()
			}
		}
	}()

	err := visit()
	if err == nil {
		p.record(time.Since(began))
	}
	return err
}

func (p *pace) record(took time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.missing == 0 {
		return
	}

	p.usual = max(p.usual, took)
	p.missing--
	if p.missing == 0 {
		close(p.known)
	}
}
