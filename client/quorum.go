package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/protocol"
)

const (
	// maxRounds is the number of quorums asked at once: the first one and two hedges.
	maxRounds = 3
	// An operation is retried maxRetries times when nodes are busy or cannot be reached.
	// The first pause is firstPause; each next one is twice as long, with jitter.
	maxRetries = 4
	firstPause = 50 * time.Millisecond
	// crossCheckWait is how long a cross-check waits for further nodes once t have responded,
	// in addition to the time that the last response took.
	crossCheckWait = 3 * time.Second
)

// round is the state of asking one quorum.
type round interface {
	Quorum() dprf.Set
	Missing() dprf.Set
	Add(node int, answer []byte) error
	Done() bool
}

// extender is a round of TAE3, where an answer does not depend on which other nodes are
// asked. When a node fails or is slow, the round is extended by another one.
type extender interface {
	Extend(q dprf.Set)
	Forget()
}

// accuser is a round that may find out, by the answer of one node, that others have lied.
type accuser interface{ Lies() map[int]error }

// An operation asks quorums until one has answered in full. It alone decides which nodes
// to ask first, when to give up on a node, and when to ask others as well. An answer of a
// TAE1 node depends on the quorum, so a hedge is a new round, with the same secrets, to a
// quorum without the slow nodes.
type operation[R round] struct {
	c       *Client
	cert    *protocol.Certificate
	places  []int // the members' numbers in the cluster, in the keyset's order
	n, t    int
	pace    pace
	size    int // nodes in a quorum: t, or 2t-1 to cross-check
	start   func(q dprf.Set) (R, error)
	request func(r R, node int) []byte

	rounds  []R
	closed  map[int]bool // rounds that lack a node which was asked again in another one
	room    [maxRounds]R // memory of rounds
	failed  dprf.Set     // nodes that failed or refused
	again   dprf.Set     // those of failed that may answer later
	replied dprf.Set
	results map[int]error
	until   map[int]time.Time // when nodes that were busy will answer, by what they said
	events  chan event
	pending int // requests under way
	unheard int // requests of any try whose outcome was not taken
	loan    loan
	begun   time.Time
	overdue <-chan time.Time // see limitCrossCheck
	recheck <-chan time.Time // fires once, a moment after a node has shown a newer certificate
	pause   time.Duration    // after the present try, if no node says how long to wait
}

type event struct {
	round  int
	node   int
	answer []byte
	err    error
	took   time.Duration
}

func newOperation[R round](c *Client, cert *protocol.Certificate, p pace, size int, start func(dprf.Set) (R, error), request func(R, int) []byte) *operation[R] {
	return &operation[R]{c: c, cert: cert, pace: p, places: c.places(cert), n: cert.N, t: cert.T, size: size, start: start, request: request}
}

// run returns the first round that is complete, or a *QuorumError. The caller must cancel
// ctx soon afterwards, which ends the requests of the other rounds.
func (o *operation[R]) run(ctx context.Context) (r R, err error) {
	o.begun, o.pause = time.Now(), firstPause
	for try := 0; ; try++ {
		// The buffer has room for every request under way, so that late answers block no
		// goroutine.
		o.events = o.c.spare.channel(maxRounds * o.n)
		o.pending = 0
		if !o.resume(ctx) {
			o.rounds = o.room[:0]
			clear(o.closed)
			if err = o.launch(ctx, 0); err != nil {
				return r, err
			}
		}
		var ok bool
		if r, ok, err = o.collect(ctx); !ok && err == nil {
			r, ok, err = o.retry(ctx, try)
		}
		if o.pending == 0 { // no answer can still arrive on the channel
			o.c.spare.events.Put(o.events)
		}
		if ok || err != nil {
			return r, err
		}
	}
}

// retry waits until nodes that were busy or out of reach may answer, and there are enough for
// a quorum. ok is true if a round was completed meanwhile, by answers that were on the way. It
// returns the operation's error if there are no such nodes, or if time or tries are used up.
func (o *operation[R]) retry(ctx context.Context, try int) (r R, ok bool, err error) {
	_, extends := any(r).(extender)
	for {
		wait := o.retryAfter()
		if begun := o.roundAfter(); begun > 0 && begun <= max(wait, shortWait) {
			wait = begun
		}
		if o.again == 0 || wait == 0 && try >= maxRetries || pastDeadline(ctx, wait) {
			return r, false, o.fail(ctx)
		}
		if r, ok = o.rest(ctx, wait+o.pause/2+rand.N(o.pause)); ok {
			return r, true, nil
		}
		if ctx.Err() != nil {
			return r, false, o.fail(ctx)
		}
		if wait == 0 {
			o.pause *= 2
		} else {
			o.limitCrossCheck(0)
		}
		ready := o.ready(wait)
		o.failed &^= ready
		o.again &^= ready
		if o.n-o.failed.Size() >= o.size || !extends && o.resumable() >= 0 { // or another node has said meanwhile that it is busy
			return r, false, nil
		}
	}
}

// roundAfter returns how long to wait until a round that has some answers can be completed, by
// what the nodes that it lacks said. 0 means that there is none. To begin a new one costs the
// others another answer: many requests at once could then take turns in keeping each other
// from a quorum.
func (o *operation[R]) roundAfter() (soonest time.Duration) {
	for _, r := range o.rounds {
		q := r.Missing()
		if _, extends := any(r).(extender); extends || q == r.Quorum() || q&^o.again != 0 {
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
func (o *operation[R]) rest(ctx context.Context, d time.Duration) (r R, ok bool) {
	timer := o.c.spare.timer(d)
	defer o.c.spare.keepTimer(timer)
	for {
		select {
		case <-ctx.Done():
			return r, false
		case <-timer.C:
			return r, false
		case e := <-o.events:
			o.pending--
			if o.take(e) {
				return o.rounds[e.round], true
			}
		}
	}
}

// ready returns the nodes to ask again after a wait: not those that are still busy by what
// they said.
func (o *operation[R]) ready(wait time.Duration) (s dprf.Set) {
	for _, node := range o.again.Nodes() {
		if wait == 0 || !time.Now().Before(o.until[node]) {
			s |= dprf.SetOf(node)
		}
	}
	return s
}

// resumable returns which round of the last try can go on, since the nodes that it lacks may
// answer now, or -1. Of several it takes the one that lacks the fewest that gave no reason.
func (o *operation[R]) resumable() (best int) {
	silent := o.silent()
	best = -1
	least := o.n + 1
	for i, r := range o.rounds {
		q := r.Missing()
		_, extends := any(r).(extender)
		if q == r.Quorum() || !extends && q&o.failed != 0 {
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
func (o *operation[R]) resume(ctx context.Context) bool {
	best := o.resumable()
	if best < 0 {
		return false
	}
	r := o.rounds[best]
	q := r.Missing()
	if x, ok := any(r).(extender); ok {
		x.Forget()
		if q = o.c.health.choose(o.places, o.size-r.Quorum().Size(), o.failed|r.Quorum()); q == 0 {
			return false
		}
		x.Extend(q)
	}
	o.rounds = append(o.room[:0], r)
	clear(o.closed)
	o.ask(ctx, 0, q)
	return true
}

// silent returns the nodes that did not say why they failed, or that have not answered.
func (o *operation[R]) silent() (s dprf.Set) {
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
func (o *operation[R]) retryAfter() time.Duration {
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
	if slices.Sort(reached); len(reached) >= o.size && reached[o.size-1] <= shortWait {
		return reached[o.size-1]
	}
	if len(waits) < o.size {
		return 0
	}
	slices.Sort(waits)
	return waits[o.size-1]
}

// pastDeadline reports whether ctx would end during the wait, so that waiting is
// pointless.
func pastDeadline(ctx context.Context, wait time.Duration) bool {
	deadline, ok := ctx.Deadline()
	return ok && wait > 0 && time.Until(deadline) < wait
}

// collect waits for a round to be complete. ok is false when no quorum is left.
func (o *operation[R]) collect(ctx context.Context) (r R, ok bool, err error) {
	hedge := o.c.spare.timer(o.c.health.hedgeDelay(o.pace))
	defer o.c.spare.keepTimer(hedge)
	for o.live() > 0 {
		select {
		case <-ctx.Done():
			return r, false, o.abandon(ctx, ctx.Err())
		case <-o.overdue:
			if o.again&^o.silent() == 0 { // otherwise a busy node may still replace the silent one
				return r, false, o.abandon(ctx, context.DeadlineExceeded)
			}
		case <-o.recheck:
			// One member responded before it switched, and the awaited one may be the node that was lost.
			if o.c.membersChanged(ctx, o.cert) {
				return r, false, o.abandon(ctx, context.DeadlineExceeded)
			}
		case <-hedge.C:
			pending := o.pending
			if len(o.rounds) < maxRounds { // an extender has one round, which may be hedged with every node
				_ = o.launch(ctx, o.awaited()) // without a spare quorum it goes on waiting
			}
			if o.pending == pending {
				o.revive(ctx)
			}
			hedge.Reset(2 * o.c.health.hedgeDelay(o.pace))
		case e := <-o.events:
			o.pending--
			if o.take(e) {
				o.c.health.finished(o.pace, time.Since(o.begun))
				for _, node := range o.awaited().Nodes() {
					o.c.health.waited(o.places[node-1], time.Since(o.begun))
				}
				return o.rounds[e.round], true, nil
			}
			if o.live() == 0 || o.pending == 0 {
				_ = o.launch(ctx, 0)
			}
			if _, extends := any(o.rounds[e.round]).(extender); extends && o.pending == 0 && o.replied.Size() >= o.size {
				// All nodes have answered: what is undecided stays undecided.
				return o.rounds[e.round], true, nil
			}
		}
	}
	return r, false, nil
}

// limitCrossCheck restarts the time limit for the nodes beyond the first t, after a response or
// a wait that a node asked for. The limit spans retries, since each dial of a hung node times out.
func (o *operation[R]) limitCrossCheck(extra time.Duration) {
	if o.size > o.t && o.replied.Size() >= o.t {
		o.overdue = time.After(crossCheckWait + extra)
	}
}

// abandon fails the operation, with why as the outcome of the nodes that have not responded.
func (o *operation[R]) abandon(ctx context.Context, why error) error {
	for _, node := range o.awaited().Nodes() {
		if o.results[node] == nil {
			o.record(node, why)
		}
	}
	return o.fail(ctx)
}

// launch starts a round with nodes that have not failed and are not in avoid. An extender
// is extended by one node instead.
func (o *operation[R]) launch(ctx context.Context, avoid dprf.Set) error {
	if len(o.rounds) == 1 {
		if x, ok := any(o.rounds[0]).(extender); ok {
			q := o.c.health.choose(o.places, 1, o.failed|o.rounds[0].Quorum())
			x.Extend(q)
			o.ask(ctx, 0, q)
			return nil
		}
	}
	q := o.c.health.choose(o.places, o.size, o.failed|avoid)
	if q == 0 {
		return nil
	}
	r, err := o.start(q)
	if err != nil {
		return err
	}
	o.rounds = append(o.rounds, r)
	o.ask(ctx, len(o.rounds)-1, q)
	return nil
}

// ask sends a round's request to the nodes of q.
func (o *operation[R]) ask(ctx context.Context, index int, q dprf.Set) {
	r, events := o.rounds[index], o.events
	for _, node := range q.Nodes() {
		o.pending++
		o.unheard++
		req := o.request(r, node)
		o.loan.add(req)
		o.c.workers.run(func() {
			begun := time.Now()
			answer, err := o.c.call(ctx, o.places[node-1], req)
			select {
			case events <- event{index, node, answer, err, time.Since(begun)}:
			case <-ctx.Done(): // nobody waits for this answer any more
			}
		})
	}
}

// release ends the use of all rounds, and recycles their memory unless a request is still under way.
func (o *operation[R]) release() {
	if o.unheard == 0 {
		o.c.repay(&o.loan)
	}
}

// take adds an answer to its round and reports whether the round is complete.
func (o *operation[R]) take(e event) bool {
	o.unheard--
	err := e.err
	if err == nil {
		err = o.rounds[e.round].Add(e.node, e.answer)
	}
	if err == nil {
		o.loan.add(e.answer) // not a refusal, to which its error may refer
		o.c.health.note(o.places[e.node-1], e.took, nil)
	}
	if a, ok := any(o.rounds[e.round]).(accuser); ok {
		for node, err := range a.Lies() {
			o.lost(node, err)
		}
	}
	if err != nil {
		o.lost(e.node, err)
		return o.rounds[e.round].Done()
	}
	o.replied |= dprf.SetOf(e.node)
	delete(o.results, e.node)
	o.limitCrossCheck(e.took)
	return o.rounds[e.round].Done()
}

// lost records that a node failed, refused or lied.
func (o *operation[R]) lost(node int, err error) {
	if o.results[node] == nil {
		o.c.accuse(o.places[node-1], err)
	}
	o.record(node, err)
	if !errors.Is(err, context.Canceled) && !newer(err) {
		o.c.health.note(o.places[node-1], 0, err) // even a quick refusal or lie counts as a failure
	}
	o.failed |= dprf.SetOf(node)
	o.replied &^= dprf.SetOf(node)
	if transient(err) {
		o.again |= dprf.SetOf(node)
		delete(o.until, node)
		if wait := waitOf(err); wait > 0 {
			if o.until == nil {
				o.until = map[int]time.Time{}
			}
			o.until[node] = time.Now().Add(wait)
		}
	}
	o.c.learn(o.places[node-1], err)
	if o.recheck == nil && newer(err) && refusedAsSuperseded(err) {
		o.recheck = time.After(grace)
	}
}

// newer reports whether a node refused because it has a newer certificate than this
// client.
func newer(err error) bool {
	var r *protocol.Refusal
	return errors.As(err, &r) && len(r.Certificate) > 0
}

// record keeps a node's error for the report of fail.
func (o *operation[R]) record(node int, err error) {
	if o.results == nil {
		o.results = map[int]error{}
	}
	o.results[node] = err
}

// live counts the rounds that can still be completed. An answer stays of use when its node is
// busy or fails in a later round.
func (o *operation[R]) live() (count int) {
	for i, r := range o.rounds {
		alive := r.Missing()&o.failed == 0 && !o.closed[i]
		if _, extends := any(r).(extender); extends {
			alive = (r.Quorum() &^ o.failed).Size() >= o.size
		}
		if alive {
			count++
		}
	}
	return count
}

// revive asks nodes again that were busy and can serve now, when others do not answer. A round
// whose missing nodes are all among them goes on; otherwise a new one begins.
func (o *operation[R]) revive(ctx context.Context) {
	var ready dprf.Set
	for _, node := range o.again.Nodes() {
		if until, said := o.until[node]; said && !time.Now().Before(until) {
			ready |= dprf.SetOf(node)
		}
	}
	if ready == 0 {
		return
	}
	if x, ok := any(o.rounds[0]).(extender); ok {
		q := o.c.health.choose(o.places, 1, ^ready)
		x.Extend(q)
		o.back(q, 0)
		o.ask(ctx, 0, q)
		return
	}
	for i, r := range o.rounds {
		if q := r.Missing(); !o.closed[i] && q&^ready == 0 {
			o.back(q, i)
			o.ask(ctx, i, q)
			return
		}
	}
	q := o.c.health.choose(o.places, o.size, o.failed&^ready|o.awaited())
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
func (o *operation[R]) back(q dprf.Set, round int) {
	o.limitCrossCheck(0)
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

// awaited returns the nodes that were asked and have not answered yet.
func (o *operation[R]) awaited() (s dprf.Set) {
	for _, r := range o.rounds {
		s |= r.Missing()
	}
	return s &^ (o.replied | o.failed)
}

// fail returns the error of an operation that no quorum served, with the outcome of each
// node.
func (o *operation[R]) fail(ctx context.Context) error {
	e := &QuorumError{Need: o.size, Have: o.replied.Size()}
	for node := 1; node <= o.n; node++ {
		err, asked := o.results[node]
		err = unnamed(err, node)
		if !asked && !o.replied.Has(node) {
			err = errNotAsked
		}
		e.Nodes = append(e.Nodes, NodeResult{Index: o.places[node-1], Name: o.c.name(o.places[node-1]), Err: err})
	}
	e.Kind = commonKind(e.Nodes, o.n-o.size)
	if errors.Is(ctx.Err(), context.Canceled) {
		return context.Canceled
	}
	return e
}

// unnamed removes the node from its error: a protocol.NodeError names it by its index in
// the keyset, and the report has its name.
func unnamed(err error, node int) error {
	if inner := (*protocol.NodeError)(nil); errors.As(err, &inner) && inner.Node == node {
		return inner.Err
	}
	return err
}

// sleep waits for d. It returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	}
}
