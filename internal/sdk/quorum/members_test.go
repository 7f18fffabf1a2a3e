package quorum

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/protocol"
)

// A laggingContext has a deadline whose timer has yet to run, as in a process that is short of processors.
type laggingContext struct {
	context.Context
	deadline time.Time
}

func (c laggingContext) Deadline() (time.Time, bool) { return c.deadline, true }

// failsAfter is a transport whose node 1 fails each request after so long. The others respond at once.
type failsAfter time.Duration

func (d failsAfter) Call(_ context.Context, node int, _ []byte) ([]byte, error) {
	if node != 1 {
		return nil, nil
	}
	time.Sleep(time.Duration(d))
	return nil, p2p.ErrFailed
}

type emptyExchange struct{}

func (emptyExchange) Request(int) []byte    { return nil }
func (emptyExchange) Add(int, []byte) error { return nil }

func TestExpiredRequestEarnsNoPenalty(t *testing.T) {
	const timeout = time.Second
	cert := &protocol.Certificate{Terms: protocol.Terms{N: 2, T: 2}}
	for name, ask := range map[string]func(context.Context, *Sender) error{
		"collector": func(ctx context.Context, s *Sender) error {
			return NewCollector(ctx, s, cert, Pace{}, emptyExchange{}).Collect(ctx, cert.T)
		},
		"operation": func(ctx context.Context, s *Sender) error {
			start := func(q dprf.Set) (*askedRound, error) { return &askedRound{q}, nil }
			_, err := NewOperation(s, cert, Pace{}, start, func(*askedRound, int) []byte { return nil }).Run(ctx)
			return err
		},
	} {
		for _, took := range []time.Duration{timeout - time.Millisecond, timeout} {
			synctest.Test(t, func(t *testing.T) {
				s := NewSender(bareClient{failsAfter(took)})
				if ask(laggingContext{t.Context(), time.Now().Add(timeout)}, s) == nil {
					t.Fatalf("%s: one response was enough", name)
				}

				n := s.Health.node(1)
				inTime := took < timeout
				if penalized := !n.failed.IsZero(); penalized != inTime {
					t.Errorf("%s, failure after %v: penalized is %t", name, took, penalized)
				}
				if !inTime && n.rtt < took {
					t.Errorf("%s: the late node seems to take only %v", name, n.rtt)
				}
			})
		}
	}
}
