package policy

import (
	"cmp"
	"fmt"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/protocol"
)

// limitKey identifies one count of limits.
type limitKey struct {
	client, keyset string
	op             string
}

// limits count how much clients have used of their limits. Safe for concurrent use.
type limits struct {
	now func() time.Time

	mu     sync.Mutex
	counts map[limitKey]*count
}

// count is one client's use of one operation under one keyset.
type count struct {
	limit config.Limit  // the limit for which rate was made
	rate  *rate.Limiter // nil: no limit
	day   int64         // days of the Unix era
	used  int           // items on that day
}

// defaultBurst allows the largest possible request.
const defaultBurst = protocol.MaxBatchLimit

// take counts items. If the limit does not allow them, it returns a refusal that says
// when to try again.
func (x *limits) take(key limitKey, limit config.Limit, items int) *protocol.Refusal {
	if items == 0 || limit.PerSecond == 0 && limit.PerDay == 0 {
		return nil
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	now := x.now()
	c := x.counts[key]
	if c == nil {
		c = new(count)
		x.counts[key] = c
	}
	if c.limit != limit { // a new one, or another policy
		c.limit = limit
		c.setRate(now, limit)
	}
	day := now.Unix() / 86400
	if c.day != day {
		c.day, c.used = day, 0
	}
	if limit.PerDay > 0 && items > limit.PerDay { // tomorrow neither
		return tooMany(key.op, items, limit.PerDay)
	}
	if limit.PerDay > 0 && c.used+items > limit.PerDay {
		left := time.Unix((day+1)*86400, 0).Sub(now)
		return busy(left, "daily quota: %d of %d items used", c.used, limit.PerDay)
	}
	if c.rate != nil {
		if items > c.rate.Burst() {
			return tooMany(key.op, items, c.rate.Burst())
		}
		r := c.rate.ReserveN(now, items)
		if wait := r.DelayFrom(now); wait > 0 {
			r.CancelAt(now)
			return busy(wait, "more than %d items per second", limit.PerSecond)
		}
	}
	c.used += items
	return nil
}

// setRate changes the rate and keeps what was used. If each change gave a full bucket, it
// would be a way around the limit.
func (c *count) setRate(now time.Time, limit config.Limit) {
	burst := cmp.Or(limit.Burst, max(limit.PerSecond, defaultBurst))
	switch {
	case limit.PerSecond == 0:
		c.rate = nil
	case c.rate == nil:
		c.rate = rate.NewLimiter(rate.Limit(limit.PerSecond), burst)
	default:
		c.rate.SetLimitAt(now, rate.Limit(limit.PerSecond))
		c.rate.SetBurstAt(now, burst)
	}
}

// tooMany refuses more items than can ever come at once. The client sends fewer.
func tooMany(op string, items, most int) *protocol.Refusal {
	return &protocol.Refusal{Code: protocol.CodeTooLarge, Text: fmt.Sprintf("%d items in one request; this client may %s at most %d", items, op, most)}
}

func busy(wait time.Duration, format string, args ...any) *protocol.Refusal {
	return &protocol.Refusal{Code: protocol.CodeBusy, RetryAfter: uint32(max(1, wait.Milliseconds())), Text: fmt.Sprintf(format, args...)}
}
