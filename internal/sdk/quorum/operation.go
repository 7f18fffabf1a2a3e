package quorum

import (
	"context"
	"slices"
	"time"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/protocol"
)

const (
	// usualRounds is the number of rounds for which an operation has memory from the start.
	usualRounds = 3
	// shortWait is the longest that an operation waits for a busy node in order to use the responses
	// that it has, when it could begin a new round instead.
	shortWait = 2 * time.Second
)

// A Round is the state of asking one quorum.
type Round interface {
	Quorum() dprf.Set
	Missing() dprf.Set
	Add(node int, answer []byte) error
	Done() bool
}

// An Operation asks quorums of t nodes for tae1's sums, until one has responded in full. A sum
// depends on the quorum, so a node that fails or is slow is replaced by a new round, with the same
// secrets. Every round is kept, and goes on when its missing nodes can be asked again. All other
// responses are a Collector's. It is not safe for concurrent use.
type Operation[R Round] struct {
	members
	start   func(q dprf.Set) (R, error)
	request func(r R, node int) []byte
	yields  func(error) bool // see YieldTo

	attempts []attempt[R]
	room     [usualRounds]attempt[R] // memory of attempts
	asked    dprf.Set                // in any round
	failed   dprf.Set                // have failed or refused since they were last asked
	slow     dprf.Set                // have let the hedging delay pass, and get no request until they respond
	events   chan event
	loan     Loan
}

// An attempt is a round, and the nodes that have its request under way.
type attempt[R Round] struct {
	round   R
	pending dprf.Set
}

// unsent returns the nodes that have yet to get the request.
func (a *attempt[R]) unsent() dprf.Set { return a.round.Missing() &^ a.pending }

// NewOperation returns an operation whose rounds come from start.
func NewOperation[R Round](s *Sender, cert *protocol.Certificate, p Pace, start func(dprf.Set) (R, error), request func(R, int) []byte) *Operation[R] {
	o := &Operation[R]{members: newMembers(s, cert, p), start: start, request: request, events: s.pool.channel(usualRounds * cert.N)}
	o.attempts = o.room[:0]
	return o
}

// LeaveOut keeps the operation from asking these nodes, with why as their outcome. Call it before Run.
func (o *Operation[R]) LeaveOut(nodes dprf.Set, why error) {
	o.failed |= nodes
	o.giveUp(nodes, why)
}

// YieldTo makes Run fail, rather than wait for slow or failed nodes, once t members have refused with
// such an error. It is for a caller that has another way to ask those members. Call it before Run.
func (o *Operation[R]) YieldTo(refusal func(error) bool) { o.yields = refusal }

// Release ends the use of all rounds, and recycles their memory unless a request is still under way.
func (o *Operation[R]) Release() {
	if o.pending() == 0 {
		o.s.Repay(&o.loan)
		o.s.pool.events.Put(o.events)
	}
}

// Run returns the first round that is complete, or the error of Client.NoQuorum. The caller must cancel
// ctx soon afterwards, which ends the requests of the other rounds.
func (o *Operation[R]) Run(ctx context.Context) (none R, _ error) {
	hedgeDelay := o.s.Health.hedgeDelay(o.pace)
	hedge := alarm{pool: &o.s.pool}
	defer hedge.release()
	wake := alarm{pool: &o.s.pool}
	defer wake.release()
	var hedgeDue <-chan time.Time
	woken := false
	for {
		waiting := o.waiting(ctx, Patience{unreachable: true})
		if !o.possible(o.failed &^ waiting) {
			return none, o.NoQuorum(ctx, o.cert.T)
		}
		if o.shouldYield() {
			return none, o.abandon(ctx, context.DeadlineExceeded)
		}
		due := o.due(waiting)
		waiting &^= due
		sent, err := o.advance(ctx, o.failed&^due|o.slow, !woken || !o.resumesSoon(waiting))
		if err != nil {
			return none, err
		}
		if sent {
			hedgeDue = hedge.after(hedgeDelay)
		}
		woken = false
		select {
		case <-ctx.Done():
			o.noteLate(o.pending())
			return none, o.abandon(ctx, ctx.Err())
		case <-o.recheck:
			// One member responded before it switched, and the awaited one may be the node that was lost.
			if o.s.client.MembersChanged(ctx, o.cert) {
				return none, o.abandon(ctx, context.DeadlineExceeded)
			}
		case <-hedgeDue:
			o.slow |= o.pending()
			hedgeDelay = 2 * o.s.Health.hedgeDelay(o.pace)
		case <-wake.after(o.untilRetry(waiting)):
			woken = true
		case e := <-o.events:
			if o.take(ctx, e) {
				o.noteOvertaken()
				return o.attempts[e.round].round, nil
			}
		}
	}
}

// possible reports whether a round can still be completed, or begun, without the lost nodes.
func (o *Operation[R]) possible(lost dprf.Set) bool {
	completable := func(a attempt[R]) bool { return a.unsent()&lost == 0 }
	return o.cert.N-lost.Size() >= o.cert.T || slices.ContainsFunc(o.attempts, completable)
}

// shouldYield reports whether every quorum has a slow or failed node, and t members have refused as in YieldTo.
func (o *Operation[R]) shouldYield() bool {
	if o.yields == nil || o.cert.N-(o.failed|o.slow).Size() >= o.cert.T {
		return false
	}
	refusals := 0
	for _, err := range o.results {
		if o.yields(err) {
			refusals++
		}
	}
	return refusals >= o.cert.T
}

// advance sends requests, unless a round is under way that needs none of the blocked nodes. It goes on
// with the round that lacks the fewest responses, or else begins one if mayBegin.
func (o *Operation[R]) advance(ctx context.Context, blocked dprf.Set, mayBegin bool) (sent bool, _ error) {
	best := -1
	for i := range o.attempts {
		a := &o.attempts[i]
		switch {
		case a.pending&o.slow != 0, a.unsent()&blocked != 0:
		case a.pending != 0:
			return false, nil
		case best < 0 || a.unsent().Size() < o.attempts[best].unsent().Size():
			best = i
		}
	}
	if best < 0 {
		q := o.s.Health.Choose(o.places, o.cert.T, blocked)
		if q == 0 || !mayBegin {
			return false, nil
		}
		r, err := o.start(q)
		if err != nil {
			return false, err
		}
		best = len(o.attempts)
		o.attempts = append(o.attempts, attempt[R]{round: r})
	}
	o.send(ctx, best, o.suspectsFirst(o.attempts[best].unsent()))
	return true, nil
}

// resumesSoon reports whether a round that has responses lacks only nodes that have announced a short
// wait. A new round would charge the others again, and many requests at once could then take turns in
// keeping each other from a quorum. Any refusal still allows a new round, so no node can hold one off.
func (o *Operation[R]) resumesSoon(waiting dprf.Set) bool {
	var soon dprf.Set
	for _, node := range o.announced(waiting).Nodes() {
		if time.Until(o.retries[node].due) <= shortWait {
			soon |= dprf.SetOf(node)
		}
	}
	return slices.ContainsFunc(o.attempts, func(a attempt[R]) bool {
		missing := a.round.Missing()
		return missing != a.round.Quorum() && missing&^soon == 0
	})
}

// suspectsFirst returns those nodes of q to ask now. If a suspect failed again, the responses of the
// others would be of no use, and yet count against their limits.
func (o *Operation[R]) suspectsFirst(q dprf.Set) dprf.Set {
	suspects := o.s.Health.suspects(o.places)
	switch {
	case q&suspects == 0:
		return q
	case o.cert.N-suspects.Size() < o.cert.T: // every quorum has a suspect, so each node is asked once in any case
		return q&suspects | q&^o.asked
	}
	return q & suspects
}

// send sends a round's request to the nodes of q.
func (o *Operation[R]) send(ctx context.Context, index int, q dprf.Set) {
	o.noteAsked(ctx, q&^o.pending())
	o.attempts[index].pending |= q
	o.asked |= q
	o.failed &^= q
	for rest := q; rest != 0; rest &= rest - 1 {
		node := rest.First()
		o.cancelRetry(node)
		req := o.request(o.attempts[index].round, node)
		if rest == q { // the requests of a round have the same hash
			o.s.client.Sent(ctx, req)
		}
		o.loan.Add(req)
		o.s.Go(func() {
			select {
			case o.events <- o.call(ctx, index, node, req):
			case <-ctx.Done(): // nobody waits for this answer any more
			}
		})
	}
}

// take adds an answer to its round and reports whether the round is complete.
func (o *Operation[R]) take(ctx context.Context, e event) bool {
	a := &o.attempts[e.round]
	a.pending &^= dprf.SetOf(e.node)
	o.slow &= o.pending()
	err := e.err
	if err == nil {
		o.s.client.Responded(ctx, o.places[e.node-1])
		err = a.round.Add(e.node, e.answer)
	}
	if err != nil {
		o.failed |= dprf.SetOf(e.node)
		o.reject(ctx, e.node, err)
		return false
	}
	o.loan.Add(e.answer) // not a refusal, to which its error may refer
	o.accept(e)
	return a.round.Done()
}

// pending returns the nodes that have a request under way.
func (o *Operation[R]) pending() (nodes dprf.Set) {
	for i := range o.attempts {
		nodes |= o.attempts[i].pending
	}
	return nodes
}

// noteOvertaken records the nodes that have not responded when another quorum has.
func (o *Operation[R]) noteOvertaken() {
	awaited := o.pending() &^ o.replied
	o.succeed(awaited)
	for _, node := range awaited.Nodes() {
		o.s.Health.suspect(o.places[node-1])
	}
}

// abandon fails the operation, with why as the outcome of the nodes that have not responded.
func (o *Operation[R]) abandon(ctx context.Context, why error) error {
	o.giveUp(o.pending()&^o.replied, why)
	return o.NoQuorum(ctx, o.cert.T)
}
