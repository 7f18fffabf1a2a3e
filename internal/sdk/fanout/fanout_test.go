package fanout

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestEach(t *testing.T) {
	const count, limit, forever = 100 * Width, 10 * time.Second, 1000 * time.Hour
	for name, c := range map[string]struct {
		hanging    int // the first calls
		others     time.Duration
		deadline   time.Duration
		wantFailed int64
		wantTime   time.Duration // 0: any
	}{
		"slow nodes":      {others: 9 * time.Second, wantTime: 900 * time.Second},
		"some hang":       {hanging: Width - 1, others: time.Second, wantFailed: Width - 1},
		"all hang":        {hanging: count, wantFailed: count, wantTime: limit},
		"longer deadline": {others: 2 * limit, deadline: 3 * limit, wantFailed: count - Width, wantTime: 3 * limit},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx := t.Context()
			if c.deadline > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, c.deadline)
				defer cancel()
			}
			var failed atomic.Int64
			begun := time.Now()
			Each(ctx, count, limit, func(ctx context.Context, i int) {
				takes := c.others
				if i < c.hanging {
					takes = forever
				}
				select {
				case <-ctx.Done():
					failed.Add(1)
				case <-time.After(takes):
				}
			})
			if got := failed.Load(); got != c.wantFailed {
				t.Errorf("%s: got %d failures, want %d", name, got, c.wantFailed)
			}
			if took := time.Since(begun); c.wantTime != 0 && took != c.wantTime {
				t.Errorf("%s: took %v of simulated time, want %v", name, took, c.wantTime)
			}
		})
	}
}
