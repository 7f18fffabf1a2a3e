package quorum

import (
	"context"
	"math"
	"time"

	"github.com/tae/tae/dprf"
)

// never is a wait that no operation outlasts.
const never = time.Duration(math.MaxInt64)

// Patience says how long a Collector waits for members beyond the first t. With the zero value, only
// the context ends the wait.
type Patience struct {
	// Silence limits the time since the latest response. It does not run while members that can
	// supply the missing responses have announced a wait that ends before the deadline.
	Silence time.Duration
	// Retry, if not nil, reports whether a member may be asked again at that time.
	Retry func(due time.Time) bool
	// IgnoreSilent does not wait for members that Health knows as silent.
	IgnoreSilent bool

	unreachable bool // members that could not be reached are tried again
}

// A retry is the state of one member's retry loop.
type retry struct {
	backoff  Backoff
	failures int       // those for which the member announced no wait
	due      time.Time // zero unless the member is to be asked again
}

// scheduleRetry decides when a member that has failed with err is asked again, if at all.
func (c *Collector) scheduleRetry(node int, err error) {
	if !Transient(err) && !lacksEpoch(err) {
		return
	}
	if c.retries == nil {
		c.retries = map[int]*retry{}
	}
	if c.retries[node] == nil {
		c.retries[node] = new(retry)
	}
	r := c.retries[node]
	announced := WaitOf(err)
	if announced == 0 || lacksEpoch(err) {
		r.failures++
	}
	if r.failures <= maxRetries {
		r.due = time.Now().Add(r.backoff.Next(announced))
	}
}

// waiting returns the members whose retry is worth waiting for.
func (c *Collector) waiting(ctx context.Context, p Patience) (nodes dprf.Set) {
	for node, r := range c.retries {
		err := c.results[node]
		switch {
		case r.due.IsZero(), PastDeadline(ctx, time.Until(r.due)):
		case lacksEpoch(err) && c.replied.Size() < c.cert.T: // until t members serve an epoch, it may not exist
		case !p.unreachable && !reached(err):
		case p.Retry != nil && !p.Retry(r.due):
		default:
			nodes |= dprf.SetOf(node)
		}
	}
	return nodes
}

// resend asks those of the waiting members again whose time has come, and returns them.
func (c *Collector) resend(waiting dprf.Set) (sent dprf.Set) {
	for _, node := range waiting.Nodes() {
		if r := c.retries[node]; !time.Now().Before(r.due) {
			r.due = time.Time{}
			c.send(node)
			sent |= dprf.SetOf(node)
		}
	}
	return sent
}

// untilRetry returns the time until the first of the waiting members is due.
func (c *Collector) untilRetry(waiting dprf.Set) time.Duration {
	wait := never
	for _, node := range waiting.Nodes() {
		wait = min(wait, time.Until(c.retries[node].due))
	}
	return wait
}

// ignored returns the members whose requests are not worth waiting for.
func (c *Collector) ignored(p Patience) dprf.Set {
	if !p.IgnoreSilent {
		return 0
	}
	return c.s.Health.silent(c.places)
}

// onlySilenceRemains reports whether t members have responded, and the rest of want depends on a
// member that has not said when it will respond.
func (c *Collector) onlySilenceRemains(want int, waiting dprf.Set) bool {
	promised := c.replied.Size()
	for _, node := range waiting.Nodes() {
		if WaitOf(c.results[node]) > 0 {
			promised++
		}
	}
	return c.replied.Size() >= c.cert.T && c.spare() == 0 && promised < want
}

// A silenceLimit is the clock of Patience.Silence.
type silenceLimit struct {
	end   time.Time     // zero while it does not run
	extra time.Duration // what the latest response took
}

// run starts the clock unless it is running, or stops it. Retries do not restart it, since each dial
// of a hung node times out.
func (l *silenceLimit) run(running bool, silence time.Duration) {
	if !running || silence == 0 {
		l.end = time.Time{}
	} else if l.end.IsZero() {
		l.end = time.Now().Add(silence + l.extra)
	}
}

func (l *silenceLimit) restart(took time.Duration) { *l = silenceLimit{extra: took} }

func (l *silenceLimit) expired() bool { return l.remaining() <= 0 }

func (l *silenceLimit) remaining() time.Duration {
	if l.end.IsZero() {
		return never
	}
	return time.Until(l.end)
}
