package quorum

import (
	"context"
	"errors"
	"time"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/protocol"
)

const (
	// maxRounds is the number of quorums asked at once: the first one and two hedges.
	maxRounds = 3
	// CrossCheckWait is how long a cross-check waits for further nodes once t have responded,
	// in addition to the time that the last response took.
	CrossCheckWait = 3 * time.Second
)

// Round is the state of asking one quorum.
type Round interface {
	Quorum() dprf.Set
	Missing() dprf.Set
	Add(node int, answer []byte) error
	Done() bool
}

// extender is a round of TAE3, or an openRound, where an answer does not depend on which other nodes are
// asked. When a node fails or is slow, the round is extended by another one.
type extender interface {
	Extend(q dprf.Set)
	Forget()
}

// accuser is a round that may find out, by the answer of one node, that others have lied.
type accuser interface{ Lies() map[int]error }

// An Operation asks quorums until one has answered in full. It alone decides which nodes
// to ask first, when to give up on a node, and when to ask others as well. An answer of a
// TAE1 node depends on the quorum, so a hedge is a new round, with the same secrets, to a
// quorum without the slow nodes.
type Operation[R Round] struct {
	s       *Sender
	cert    *protocol.Certificate
	places  []int // the members' numbers in the cluster, in the keyset's order
	n, t    int
	pace    Pace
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
	loan    Loan
	begun   time.Time
	overdue <-chan time.Time // see limitCrossCheck
	recheck <-chan time.Time // fires once, a moment after a node has shown a newer certificate
	backoff Backoff
}

type event struct {
	round  int
	node   int
	answer []byte
	err    error
	took   time.Duration
}

// NewOperation returns an operation that needs size responses. start returns the round of a quorum.
func NewOperation[R Round](s *Sender, cert *protocol.Certificate, p Pace, size int, start func(dprf.Set) (R, error), request func(R, int) []byte) *Operation[R] {
	return &Operation[R]{s: s, cert: cert, pace: p, places: s.client.Places(cert), n: cert.N, t: cert.T, size: size, start: start, request: request}
}

// Run returns the first round that is complete, or the error of Client.NoQuorum. The caller must cancel
// ctx soon afterwards, which ends the requests of the other rounds.
func (o *Operation[R]) Run(ctx context.Context) (r R, err error) {
	o.begun = time.Now()
	o.backoff = Backoff{}
	for try := 0; ; try++ {
		// The buffer has room for every request under way, so that late answers block no
		// goroutine.
		o.events = o.s.pool.channel(maxRounds * o.n)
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
			o.s.pool.events.Put(o.events)
		}
		if ok {
			o.s.client.Remember(o.cert)
		}
		if ok || err != nil {
			return r, err
		}
	}
}

// collect waits for a round to be complete. ok is false when no quorum is left.
func (o *Operation[R]) collect(ctx context.Context) (r R, ok bool, err error) {
	hedge := o.s.pool.timer(o.s.Health.hedgeDelay(o.pace))
	defer o.s.pool.keepTimer(hedge)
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
			if o.s.client.MembersChanged(ctx, o.cert) {
				return r, false, o.abandon(ctx, context.DeadlineExceeded)
			}
		case <-hedge.C:
			pending := o.pending
			if len(o.rounds) < maxRounds { // an extender has one round, which may be hedged with every node
				_ = o.launch(ctx, o.Awaited()) // without a spare quorum it goes on waiting
			}
			if o.pending == pending {
				o.revive(ctx)
			}
			hedge.Reset(2 * o.s.Health.hedgeDelay(o.pace))
		case e := <-o.events:
			o.pending--
			if o.take(ctx, e) {
				o.s.Health.Finished(o.pace, time.Since(o.begun))
				o.noteAwaited()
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

// noteAwaited records how long the nodes that have not responded take at least.
func (o *Operation[R]) noteAwaited() {
	for _, node := range o.Awaited().Nodes() {
		o.s.Health.waited(o.places[node-1], time.Since(o.begun))
	}
}

// limitCrossCheck restarts the time limit for the nodes beyond the first t, after a response or
// a wait that a node asked for. The limit spans retries, since each dial of a hung node times out.
func (o *Operation[R]) limitCrossCheck(extra time.Duration) {
	if o.size > o.t && o.replied.Size() >= o.t {
		o.overdue = time.After(CrossCheckWait + extra)
	}
}

// abandon fails the operation, with why as the outcome of the nodes that have not responded.
func (o *Operation[R]) abandon(ctx context.Context, why error) error {
	for _, node := range o.Awaited().Nodes() {
		if o.results[node] == nil {
			o.record(node, why)
		}
	}
	return o.fail(ctx)
}

// LeaveOut keeps the operation from asking these nodes. Call it before Run.
func (o *Operation[R]) LeaveOut(nodes dprf.Set, why error) {
	o.failed |= nodes
	for _, node := range nodes.Nodes() {
		o.record(node, why)
	}
}

// launch starts a round with nodes that have not failed and are not in avoid. An extender
// is extended by one node instead.
func (o *Operation[R]) launch(ctx context.Context, avoid dprf.Set) error {
	if len(o.rounds) == 1 {
		if x, ok := any(o.rounds[0]).(extender); ok {
			q := o.s.Health.choose(o.places, 1, o.failed|o.rounds[0].Quorum())
			x.Extend(q)
			o.ask(ctx, 0, q)
			return nil
		}
	}
	q := o.s.Health.choose(o.places, o.size, o.failed|avoid)
	if q == 0 {
		return nil
	}
	r, err := o.start(q)
	if err != nil {
		return err
	}
	o.rounds = append(o.rounds, r)
	o.ask(ctx, len(o.rounds)-1, r.Quorum()) // which is more than q in an openRound
	return nil
}

// ask sends a round's request to the nodes of q.
func (o *Operation[R]) ask(ctx context.Context, index int, q dprf.Set) {
	r, events := o.rounds[index], o.events
	for i, node := range q.Nodes() {
		o.pending++
		o.unheard++
		req := o.request(r, node)
		if i == 0 { // the requests of a round have the same hash
			o.s.client.Sent(ctx, req)
		}
		o.loan.Add(req)
		o.s.Go(func() {
			begun := time.Now()
			answer, err := o.s.client.Call(ctx, o.places[node-1], req)
			select {
			case events <- event{index, node, answer, err, time.Since(begun)}:
			case <-ctx.Done(): // nobody waits for this answer any more
			}
		})
	}
}

// Release ends the use of all rounds, and recycles their memory unless a request is still under way.
func (o *Operation[R]) Release() {
	if o.unheard == 0 {
		o.s.Repay(&o.loan)
	}
}

// take adds an answer to its round and reports whether the round is complete.
func (o *Operation[R]) take(ctx context.Context, e event) bool {
	o.unheard--
	err := e.err
	if err == nil {
		o.s.client.Responded(ctx, o.places[e.node-1])
		err = o.rounds[e.round].Add(e.node, e.answer)
	}
	if err == nil {
		o.loan.Add(e.answer) // not a refusal, to which its error may refer
		o.s.Health.note(o.places[e.node-1], e.took, nil)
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
func (o *Operation[R]) lost(node int, err error) {
	if o.results[node] == nil {
		o.s.client.Accuse(o.cert, o.places[node-1], err)
	}
	o.record(node, err)
	if !errors.Is(err, context.Canceled) && !newer(err) {
		o.s.Health.note(o.places[node-1], 0, err) // even a quick refusal or lie counts as a failure
	}
	o.failed |= dprf.SetOf(node)
	o.replied &^= dprf.SetOf(node)
	if Transient(err) {
		o.again |= dprf.SetOf(node)
		delete(o.until, node)
		if wait := WaitOf(err); wait > 0 {
			if o.until == nil {
				o.until = map[int]time.Time{}
			}
			o.until[node] = time.Now().Add(wait)
		}
	}
	o.s.client.Learn(o.places[node-1], err)
	if o.recheck == nil && newer(err) && Superseded(err) {
		o.recheck = time.After(Grace)
	}
}

// record keeps a node's error for the report of fail.
func (o *Operation[R]) record(node int, err error) {
	if o.results == nil {
		o.results = map[int]error{}
	}
	o.results[node] = err
}

// live counts the rounds that can still be completed. An answer stays of use when its node is
// busy or fails in a later round.
func (o *Operation[R]) live() (count int) {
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

// Awaited returns the nodes that were asked and have not answered yet.
func (o *Operation[R]) Awaited() (s dprf.Set) {
	for _, r := range o.rounds {
		s |= r.Missing()
	}
	return s &^ (o.replied | o.failed)
}

// Responded returns the nodes whose latest response was accepted.
func (o *Operation[R]) Responded() dprf.Set { return o.replied }

// Failed returns the nodes that are not asked at present.
func (o *Operation[R]) Failed() dprf.Set { return o.failed }

// Failures returns the latest error of each node that has one. The caller must not change the map.
func (o *Operation[R]) Failures() map[int]error { return o.results }

// fail returns the error of an operation that no quorum served, with the outcome of each
// node.
func (o *Operation[R]) fail(ctx context.Context) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return context.Canceled
	}
	var results []Result
	for node := 1; node <= o.n; node++ {
		err, asked := o.results[node]
		err = Unnamed(err, node)
		if !asked && !o.replied.Has(node) {
			err = ErrNotAsked
		}
		results = append(results, Result{Place: o.places[node-1], Err: err})
	}
	return o.s.client.NoQuorum(o.size, o.replied.Size(), results)
}

// Linger takes the responses that are still under way after Run has succeeded. It waits as long
// again as Run took, and at least the given time, but leaves the caller half of what remains of its own.
func (o *Operation[R]) Linger(ctx context.Context, least time.Duration) {
	timer := time.NewTimer(LeavingHalf(ctx, max(time.Since(o.begun), least)))
	defer timer.Stop()
	for o.pending > 0 {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			// Otherwise they would seem as near as the last node of the quorum.
			o.noteAwaited()
			return
		case e := <-o.events:
			o.pending--
			o.take(ctx, e)
		}
	}
}
