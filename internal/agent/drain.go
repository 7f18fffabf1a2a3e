package agent

import (
	"context"
	"time"

	"github.com/tae/tae/internal/base/ctxio"
)

// drainPoll is how often drain looks at the connections.
const drainPoll = 5 * time.Millisecond

// drain hands a passed socket over to the next process. It accepts nothing more, and gives each open
// connection minIdle for one more request, whose response closes it. http.Server.Shutdown alone would
// drop a request that it has not read yet. accepting is closed once the server has left Accept for good.
func (d *door) drain(ctx context.Context, accepting <-chan struct{}) {
	d.draining.Store(true)
	_ = d.Close()
	<-accepting // until then, a connection may be accepted but not yet inside

	begun := time.Now()
	for !d.drained(begun, time.Now()) {
		if !ctxio.Sleep(ctx, drainPoll) {
			return
		}
	}
}

// drained reports whether every open connection has had its time for a request. A response that
// was under way at the beginning has not announced the end, so that time starts after it.
func (d *door) drained(begun, now time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range d.inside {
		idleSince := c.idleSince.Load()
		if idleSince == nil || now.Sub(*idleSince) < minIdle || now.Sub(begun) < minIdle {
			return false
		}
	}
	return true
}
