package quorum

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/protocol"
)

// retry waits until nodes that were busy or out of reach may answer, and there are enough for
// a quorum. ok is true if a round was completed meanwhile, by answers that were on the way. It
// returns the operation's error if there are no such nodes, or if time or tries are used up.
func (o *Operation[R]) retry(ctx context.Context, try int) (r R, ok bool, err error) {
	for {
		wait := o.retryAfter()
		if begun := o.roundAfter(); begun > 0 && begun <= max(wait, shortWait) {
			wait = begun
		}
		if o.again == 0 || !mayRetry(ctx, try, wait) {
			return r, false, o.NoQuorum(ctx, o.t)
		}
		if r, ok = o.rest(ctx, o.backoff.Next(wait)); ok {
			return r, true, nil
		}
		if ctx.Err() != nil {
			return r, false, o.NoQuorum(ctx, o.t)
		}
		ready := o.ready(wait)
		o.failed &^= ready
		o.again &^= ready
		if o.n-o.failed.Size() >= o.t || o.resumable() >= 0 { // or another node has said meanwhile that it is busy
			return r, false, nil
		}
	}
}

// roundAfter returns how long to wait until a round that has some answers can be completed, by
// what the nodes that it lacks said. 0 means that there is none. To begin a new one costs the
// others another answer: many requests at once could then take turns in keeping each other
// from a quorum.
func (o *Operation[R]) roundAfter() (soonest time.Duration) {
	for _, r := range o.rounds {
		q := r.Missing()
		if q == r.Quorum() || q&^o.again != 0 {
			continue
		}
		wait := time.Duration(0)
		for _, node := range q.Nodes() {
			until, said := o.until[node]
			if !said {
				wait = 0
				break
			}
			wait = max(wait, time.Until(until), time.Millisecond)
		}
		if wait > 0 && (soonest == 0 || wait < soonest) {
			soonest = wait
		}
	}
	return soonest
}

// rest waits for d or until ctx ends, and takes the answers that come meanwhile. ok is true
// when one of them has completed a round.
func (o *Operation[R]) rest(ctx context.Context, d time.Duration) (r R, ok bool) {
	timer := o.s.pool.timer(d)
	defer o.s.pool.keepTimer(timer)
	for {
		select {
		case <-ctx.Done():
			return r, false
		case <-timer.C:
			return r, false
		case e := <-o.events:
			o.pending--
			if o.take(ctx, e) {
				return o.rounds[e.round], true
			}
		}
	}
}

// ready returns the nodes to ask again after a wait: not those that are still busy by what
// they said.
func (o *Operation[R]) ready(wait time.Duration) (s dprf.Set) {
	for _, node := range o.again.Nodes() {
		if wait == 0 || !time.Now().Before(o.until[node]) {
			s |= dprf.SetOf(node)
		}
	}
	return s
}

// resumable returns which round of the last try can go on, since the nodes that it lacks may
// answer now, or -1. Of several it takes the one that lacks the fewest that gave no reason.
func (o *Operation[R]) resumable() (best int) {
	silent := o.silent()
	best = -1
	least := o.n + 1
	for i, r := range o.rounds {
		q := r.Missing()
		if q == r.Quorum() || q&o.failed != 0 {
			continue // nobody has answered, or somebody will not
		}
		if down := (q & silent).Size(); down < least {
			best, least = i, down
		}
	}
	return best
}

// resume goes on with a round of the last try. A new round would ask the others again, and
// they would count it against the client's limits again: two nodes could then be busy by turns
// for ever.
func (o *Operation[R]) resume(ctx context.Context) bool {
	best := o.resumable()
	if best < 0 {
		return false
	}
	r := o.rounds[best]
	o.rounds = append(o.room[:0], r)
	clear(o.closed)
	clear(o.withheld)
	o.ask(ctx, 0, r.Missing())
	return true
}

// silent returns the nodes that did not say why they failed, or that have not answered.
func (o *Operation[R]) silent() (s dprf.Set) {
	for node := 1; node <= o.n; node++ {
		var r *protocol.Refusal
		if !errors.As(o.results[node], &r) {
			s |= dprf.SetOf(node)
		}
	}
	return s
}

// shortWait is the longest time to wait for a node that asked for patience, before an
// unreachable node is tried again in its place.
const shortWait = 2 * time.Second

// retryAfter returns how long to wait until enough nodes for a quorum will answer, by
// what the busy nodes said. 0 means that they did not say.
func (o *Operation[R]) retryAfter() time.Duration {
	var waits, reached []time.Duration // of all nodes that may answer, and of those of them that can be reached
	for node := 1; node <= o.n; node++ {
		var r *protocol.Refusal
		switch {
		case o.failed.Has(node) && !o.again.Has(node):
		case errors.As(o.results[node], &r):
			wait := time.Duration(0)
			if until, said := o.until[node]; said {
				wait = max(time.Until(until), time.Millisecond) // it may be over, but is not 0
			}
			waits = append(waits, wait)
			reached = append(reached, wait)
		default:
			waits = append(waits, 0)
			if !o.failed.Has(node) {
				reached = append(reached, 0)
			}
		}
	}
	// A node that is starting asks for a wait of seconds. If the quorum needs it, wait
	// for it rather than for a node that is down.
	if slices.Sort(reached); len(reached) >= o.t && reached[o.t-1] <= shortWait {
		return reached[o.t-1]
	}
	if len(waits) < o.t {
		return 0
	}
	slices.Sort(waits)
	return waits[o.t-1]
}

// revive asks nodes again that were busy and can serve now, when others do not answer. A round
// whose missing nodes are all among them goes on; otherwise a new one begins.
func (o *Operation[R]) revive(ctx context.Context) {
	var ready dprf.Set
	for _, node := range o.again.Nodes() {
		if until, said := o.until[node]; said && !time.Now().Before(until) {
			ready |= dprf.SetOf(node)
		}
	}
	if ready == 0 {
		return
	}
	for i, r := range o.rounds {
		if q := r.Missing(); !o.closed[i] && q&^ready == 0 {
			o.back(q, i)
			o.ask(ctx, i, q)
			return
		}
	}
	q := o.s.Health.Choose(o.places, o.t, o.failed&^ready|o.awaited())
	if q == 0 {
		return
	}
	if r, err := o.start(q); err == nil {
		o.rounds = append(o.rounds, r)
		o.back(q, len(o.rounds)-1)
		o.ask(ctx, len(o.rounds)-1, q)
	}
}

// back takes nodes out of those that failed, as they are asked again in one round. The other
// rounds that lack them will not get their answers.
func (o *Operation[R]) back(q dprf.Set, round int) {
	q &= o.failed
	o.failed &^= q
	o.again &^= q
	for i, r := range o.rounds {
		if i != round && r.Missing()&q != 0 {
			if o.closed == nil {
				o.closed = map[int]bool{}
			}
			o.closed[i] = true
		}
	}
}
