package quorum

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/internal/sdk/window"
	"github.com/tae/tae/protocol"
)

// A laggingContext has a deadline whose timer has yet to run, as in a process that is short of processors.
type laggingContext struct {
	context.Context
	deadline time.Time
}

func (c laggingContext) Deadline() (time.Time, bool) { return c.deadline, true }

// A lateTransport has a node 1 that fails each request after a delay. The others respond at once. Like the real
// transport, it sends nothing after the deadline.
type lateTransport struct {
	delay time.Duration
	err   error
}

func (l lateTransport) Call(ctx context.Context, node int, _ []byte) ([]byte, error) {
	switch {
	case expired(ctx):
		return nil, context.DeadlineExceeded
	case node != 1:
		return nil, nil
	}
	time.Sleep(l.delay)
	return nil, l.err
}

type emptyExchange struct{}

func (emptyExchange) Request(int) []byte    { return nil }
func (emptyExchange) Add(int, []byte) error { return nil }

// An emptyRound is done once its quorum has responded.
type emptyRound struct{ quorum, missing dprf.Set }

func (r *emptyRound) Quorum() dprf.Set  { return r.quorum }
func (r *emptyRound) Missing() dprf.Set { return r.missing }
func (r *emptyRound) Done() bool        { return r.missing == 0 }

func (r *emptyRound) Add(node int, _ []byte) error {
	r.missing &^= dprf.SetOf(node)
	return nil
}

// askersOfTwoOfThree returns both ways to ask a quorum, by name.
func askersOfTwoOfThree() map[string]func(context.Context, *Sender) error {
	cert := &protocol.Certificate{Terms: protocol.Terms{N: 3, T: 2}}
	return map[string]func(context.Context, *Sender) error{
		"collector": func(ctx context.Context, s *Sender) error {
			return NewCollector(ctx, s, cert, Pace{}, emptyExchange{}).Collect(ctx, cert.T)
		},
		"operation": func(ctx context.Context, s *Sender) error {
			start := func(q dprf.Set) (*emptyRound, error) { return &emptyRound{quorum: q, missing: q}, nil }
			_, err := NewOperation(s, cert, Pace{}, start, func(*emptyRound, int) []byte { return nil }).Run(ctx)
			return err
		},
	}
}

const (
	unhedgedTimeout = firstHedge - time.Millisecond // so node 3 is asked only after node 1 has failed
	usualRTT        = time.Millisecond
)

// senderWithSpare returns a sender that asks nodes 1 and 2 first.
func senderWithSpare(transport Transport) *Sender {
	s := NewSender(bareClient{transport})
	s.Health.Seed(1) // some seeds would explore node 3 first
	s.Health.note(1, usualRTT, nil)
	s.Health.note(2, usualRTT, nil)
	return s
}

func TestExpiredRequestEarnsNoPenalty(t *testing.T) {
	for asker, ask := range askersOfTwoOfThree() {
		for _, c := range []struct {
			name            string
			transport       lateTransport
			penalized, late bool
		}{
			{"a failure in time", lateTransport{unhedgedTimeout - time.Millisecond, p2p.ErrFailed}, true, false},
			{"a failure at the deadline", lateTransport{unhedgedTimeout, p2p.ErrFailed}, false, true},
			{"a lie at the deadline", lateTransport{unhedgedTimeout, &protocol.LieError{}}, true, false},
		} {
			t.Run(asker+"/"+c.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := senderWithSpare(c.transport)
					err := ask(laggingContext{t.Context(), time.Now().Add(unhedgedTimeout)}, s)
					if spareInTime := c.transport.delay < unhedgedTimeout; (err == nil) != spareInTime {
						t.Errorf("the call returned %v", err)
					}
					if rtt := s.Health.node(1).rtt; c.late && rtt < unhedgedTimeout {
						t.Errorf("the late node seems to take only %v", rtt)
					}

					for node := 1; node <= 3; node++ {
						n := s.Health.node(node)
						if penalized := !n.failed.IsZero(); penalized != (c.penalized && node == 1) {
							t.Errorf("node %d: penalized is %t", node, penalized)
						}
						if late := n.rtt > usualRTT; late != (c.late && node == 1) {
							t.Errorf("node %d seems to take %v", node, n.rtt)
						}
					}
				})
			})
		}
	}
}

// A silentSpare is a lateTransport whose node 3 responds only once the channel is closed.
type silentSpare struct {
	lateTransport
	released <-chan struct{}
}

func (s silentSpare) Call(ctx context.Context, node int, req []byte) ([]byte, error) {
	if node == 3 {
		<-s.released
	}
	return s.lateTransport.Call(ctx, node, req)
}

func TestSpareIsLateOnlyIfItHadTime(t *testing.T) {
	for asker, ask := range askersOfTwoOfThree() {
		for left, late := range map[time.Duration]bool{
			time.Millisecond:       false,
			window.MinQueueing - 1: false,
			window.MinQueueing:     true,
		} {
			t.Run(asker+"/"+left.String(), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					defer time.Sleep(unhedgedTimeout) // until a repeated request to node 1 has failed
					released := make(chan struct{})
					defer close(released)
					s := senderWithSpare(silentSpare{lateTransport{unhedgedTimeout - left, p2p.ErrFailed}, released})
					ctx, cancel := context.WithTimeout(t.Context(), unhedgedTimeout)
					defer cancel()

					if err := ask(ctx, s); err == nil || !errors.Is(ctx.Err(), context.DeadlineExceeded) {
						t.Fatalf("the call returned %v before its deadline", err)
					}
					if rtt := s.Health.node(3).rtt; (rtt > usualRTT) != late {
						t.Errorf("the spare seems to take %v", rtt)
					}
				})
			})
		}
	}
}

// A node can have requests of two rounds under way. A response to one of them shows that it keeps up.
func TestNodeThatHasRespondedIsNotLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := senderWithSpare(lateTransport{})
		m := newMembers(s, &protocol.Certificate{Terms: protocol.Terms{N: 3, T: 2}}, Pace{})
		ctx := laggingContext{t.Context(), time.Now().Add(unhedgedTimeout)}
		m.accept(event{node: 1, took: usualRTT})
		time.Sleep(unhedgedTimeout)

		for _, node := range []int{2, 1} {
			m.reject(ctx, node, p2p.ErrFailed)
			if rtt := s.Health.node(node).rtt; (rtt > usualRTT) != (node == 2) {
				t.Errorf("node %d seems to take %v", node, rtt)
			}
		}
	})
}
