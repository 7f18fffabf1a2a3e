// Package fanout asks the nodes about thousands of keysets, with a time limit for each.
package fanout

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Width is the number of calls at once: half of the requests that a node accepts from a client by default.
const Width = 64

// Each calls ask concurrently for 0 to count-1, beginning in that order, and waits for all calls.
//
// Each call's context ends after limit, unless ctx has a deadline of its own. Once Width calls have
// run out of time, the others get a context that has ended: nodes that hang then cost one limit, not
// one for every Width calls.
func Each(ctx context.Context, count int, limit time.Duration, ask func(ctx context.Context, i int)) {
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	var expired atomic.Int64
	call := func(i int) {
		if _, bounded := ctx.Deadline(); bounded {
			ask(ctx, i)
			return
		}
		own, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		ask(own, i)
		if own.Err() != nil && expired.Add(1) == Width {
			giveUp()
		}
	}
	var group sync.WaitGroup
	slots := make(Limiter, Width)
	for i := range count {
		slots.Start(&group, func() { call(i) })
	}
	group.Wait()
}
