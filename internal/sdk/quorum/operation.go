package quorum

import (
	"context"
	"time"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/protocol"
)

// maxRounds is the number of quorums asked at once: the first one and two hedges.
const maxRounds = 3

// Round is the state of asking one quorum.
type Round interface {
	Quorum() dprf.Set
	Missing() dprf.Set
	Add(node int, answer []byte) error
	Done() bool
}

// An Operation asks quorums of t nodes for tae1's sums, until one has answered in full. A sum
// depends on the quorum, so a hedge is a new round, with the same secrets, to a quorum without the
// slow nodes. All other responses are a Collector's. It is not safe for concurrent use.
type Operation[R Round] struct {
	members
	n, t    int
	start   func(q dprf.Set) (R, error)
	request func(r R, node int) []byte

	rounds   []R
	closed   map[int]bool      // rounds that lack a node which was asked again in another one
	withheld map[int]dprf.Set  // by round, the nodes that are asked once its suspects have responded
	asked    dprf.Set          // in any round
	room     [maxRounds]R      // memory of rounds
	failed   dprf.Set          // nodes that failed or refused
	again    dprf.Set          // those of failed that may answer later
	until    map[int]time.Time // when nodes that were busy will answer, by what they said
	events   chan event
	pending  int // requests under way
	unheard  int // requests of any try whose outcome was not taken
	loan     Loan
	backoff  Backoff
}

// NewOperation returns an operation whose rounds come from start.
func NewOperation[R Round](s *Sender, cert *protocol.Certificate, p Pace, start func(dprf.Set) (R, error), request func(R, int) []byte) *Operation[R] {
	return &Operation[R]{members: newMembers(s, cert, p), n: cert.N, t: cert.T, start: start, request: request}
}

// Run returns the first round that is complete, or the error of Client.NoQuorum. The caller must cancel
// ctx soon afterwards, which ends the requests of the other rounds.
func (o *Operation[R]) Run(ctx context.Context) (r R, err error) {
	for try := 0; ; try++ {
		// The buffer has room for every request under way, so that late answers block no
		// goroutine.
		o.events = o.s.pool.channel(maxRounds * o.n)
		o.pending = 0
		if !o.resume(ctx) {
			o.rounds = o.room[:0]
			clear(o.closed)
			clear(o.withheld)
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
		case <-o.recheck:
			// One member responded before it switched, and the awaited one may be the node that was lost.
			if o.s.client.MembersChanged(ctx, o.cert) {
				return r, false, o.abandon(ctx, context.DeadlineExceeded)
			}
		case <-hedge.C:
			pending := o.pending
			if len(o.rounds) < maxRounds {
				_ = o.launch(ctx, o.awaited()) // without a spare quorum it goes on waiting
			}
			if o.pending == pending {
				o.revive(ctx)
			}
			hedge.Reset(2 * o.s.Health.hedgeDelay(o.pace))
		case e := <-o.events:
			o.pending--
			if o.take(ctx, e) {
				o.s.Health.Finished(o.pace, time.Since(o.begun))
				o.noteOvertaken()
				return o.rounds[e.round], true, nil
			}
			if o.askWithheld(ctx, e.round) {
				hedge.Reset(o.s.Health.hedgeDelay(o.pace))
			}
			if o.live() == 0 || o.pending == 0 {
				_ = o.launch(ctx, 0)
			}
		}
	}
	return r, false, nil
}

// abandon fails the operation, with why as the outcome of the nodes that have not responded.
func (o *Operation[R]) abandon(ctx context.Context, why error) error {
	o.giveUp(o.awaited(), why)
	return o.NoQuorum(ctx, o.t)
}

// LeaveOut keeps the operation from asking these nodes. Call it before Run.
func (o *Operation[R]) LeaveOut(nodes dprf.Set, why error) {
	o.failed |= nodes
	o.giveUp(nodes, why)
}

// launch starts a round with nodes that have not failed and are not in avoid.
func (o *Operation[R]) launch(ctx context.Context, avoid dprf.Set) error {
	q := o.s.Health.Choose(o.places, o.t, o.failed|avoid)
	if q == 0 {
		return nil
	}
	r, err := o.start(q)
	if err != nil {
		return err
	}
	o.rounds = append(o.rounds, r)
	o.ask(ctx, len(o.rounds)-1, r.Quorum())
	return nil
}

// ask sends a round's request to the nodes of q, but first only to its suspects. If one of those
// failed again, the responses of the others would be of no use, and yet count against their limits.
func (o *Operation[R]) ask(ctx context.Context, index int, q dprf.Set) {
	delete(o.withheld, index)
	suspects := o.s.Health.suspects(o.places)
	later := q &^ suspects
	if o.n-suspects.Size() < o.t { // every quorum has a suspect, so each node is asked once in any case
		later &= o.asked
	}
	if later != 0 && q&suspects != 0 {
		if o.withheld == nil {
			o.withheld = map[int]dprf.Set{}
		}
		o.withheld[index] = later
		q &^= later
	}
	o.send(ctx, index, q)
}

// askWithheld asks the rest of a round if its suspects have responded, and reports whether it did.
func (o *Operation[R]) askWithheld(ctx context.Context, index int) bool {
	rest := o.withheld[index]
	if rest == 0 || o.rounds[index].Missing() != rest || rest&o.failed != 0 {
		return false
	}
	delete(o.withheld, index)
	o.send(ctx, index, rest)
	return true
}

// noteOvertaken records the nodes that have not responded when another quorum has.
func (o *Operation[R]) noteOvertaken() {
	awaited := o.awaited()
	o.noteAwaited(awaited)
	for _, node := range awaited.Nodes() {
		o.s.Health.overtaken(o.places[node-1])
	}
}

func (o *Operation[R]) send(ctx context.Context, index int, q dprf.Set) {
	o.asked |= q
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
			e := o.call(ctx, index, node, req)
			select {
			case events <- e:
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
	if err != nil {
		o.lost(e.node, err)
		return false
	}
	o.loan.Add(e.answer) // not a refusal, to which its error may refer
	o.accept(e)
	return o.rounds[e.round].Done()
}

// lost keeps a node out of further rounds, for now or for good.
func (o *Operation[R]) lost(node int, err error) {
	o.reject(node, err)
	o.failed |= dprf.SetOf(node)
	if !Transient(err) {
		return
	}
	o.again |= dprf.SetOf(node)
	delete(o.until, node)
	if wait := WaitOf(err); wait > 0 {
		if o.until == nil {
			o.until = map[int]time.Time{}
		}
		o.until[node] = time.Now().Add(wait)
	}
}

// live counts the rounds that can still be completed. An answer stays of use when its node is
// busy or fails in a later round.
func (o *Operation[R]) live() (count int) {
	for i, r := range o.rounds {
		if r.Missing()&o.failed == 0 && !o.closed[i] {
			count++
		}
	}
	return count
}

// awaited returns the nodes that were asked and have not answered yet.
func (o *Operation[R]) awaited() (s dprf.Set) {
	for i, r := range o.rounds {
		s |= r.Missing() &^ o.withheld[i]
	}
	return s &^ (o.replied | o.failed)
}
