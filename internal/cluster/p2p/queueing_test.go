package p2p

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/tae/tae/internal/cluster/lanes"
)

func queueingOf(h *Host, lane lanes.Lane) time.Duration {
	queueing, _ := h.Queueing(1, lane)
	return queueing
}

// untilAbandoned is a handler that keeps its worker for any request that is not empty.
func untilAbandoned(ctx context.Context, _ Caller, req []byte) []byte {
	if len(req) > 0 {
		<-ctx.Done()
	}
	return req
}

// The only worker is taken, so a request queues at the node or for a place in flight, until its caller leaves.
func TestQueueingOfAnAbandonedRequest(t *testing.T) {
	const patience = 4 * lanes.MinQueueing
	for name, places := range map[string]int{"at the node": 2, "at the caller": 1} {
		t.Run(name, func(t *testing.T) {
			narrow := func(cfg *Config) {
				cfg.Workers = 1
				cfg.MaxInFlight = places
			}
			c := newCluster(t, 1, 1, untilAbandoned, narrow)
			cl := c.client(0, narrow)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go func() { _, _ = cl.Call(ctx, 1, []byte("long")) }()
			eventually(t, "the worker is taken", func() bool { return c.hosts[0].workers.Busy() == 1 })

			eventually(t, "the queueing time is known", func() bool {
				_, _ = cl.Call(within(t, patience), 1, nil)
				return queueingOf(cl, lanes.Ordinary) >= patience/2
			})
			if got := queueingOf(cl, lanes.Batch); got != 0 {
				t.Errorf("batches queue for %v", got)
			}

			cancel()
			eventually(t, "the queue has gone", func() bool {
				_, err := cl.Call(within(t, limit), 1, nil)
				return err == nil && queueingOf(cl, lanes.Ordinary) == 0
			})
		})
	}
}

// Each request gets a worker at once, and keeps it until its caller leaves.
func TestHandlersQueueOnlyOnACrowdedNode(t *testing.T) {
	const patience = 20 * lanes.MinQueueing
	for name, cores := range map[string]int{"a core for each": 2, "one core for both": 1} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 1, 1, untilAbandoned, nil)
			workers := lanes.NewWorkers(8, cores)
			c.hosts[0].workers = workers
			cl := c.client(0, nil)
			go func() { _, _ = cl.Call(t.Context(), 1, []byte("first")) }()
			eventually(t, "a worker is taken", func() bool { return workers.Busy() == 1 })

			unanswered := cl.nodes.Load().byIndex[1].cur0().unanswered
			before := unanswered()
			_, _ = cl.Call(within(t, patience), 1, []byte("second"))
			eventually(t, "the node has replied", func() bool { return unanswered() == before })
			if got := queueingOf(cl, lanes.Ordinary); (got >= patience/2) != (cores == 1) {
				t.Errorf("the node has stated %v", got)
			}
		})
	}
}

// The node states a deep queue, and then needs longer for a reply than a node without one may be silent.
func TestDeepQueueIsNoSilence(t *testing.T) {
	c := fakeNode(t, func(s network.Stream, in *frameReader) {
		for {
			f, err := in.next()
			if err != nil {
				return
			}
			if f.kind == kindRequest {
				send(t, s, frame{kind: kindPong, id: statementID(lanes.Ordinary, time.Minute)})
			}
		}
	})
	cl := c.client(0, neverProbes)
	go func() { _, _ = cl.Call(t.Context(), 1, nil) }()
	eventually(t, "the queue is known", func() bool { return queueingOf(cl, lanes.Ordinary) > 0 })
	eventually(t, "the node is silent", cl.nodes.Load().byIndex[1].cur0().silent)

	if queueing, responsive := cl.Queueing(1, lanes.Ordinary); !responsive || queueing != time.Minute {
		t.Errorf("queueing for %v, responsive: %t", queueing, responsive)
	}
}

// The node answers pings, but not every request.
func TestSilentNodeHasNoQueueingTime(t *testing.T) {
	c := fakeNode(t, func(s network.Stream, in *frameReader) {
		for {
			f, err := in.next()
			if err != nil {
				return
			}
			if f.kind == kindRequest && len(f.body) == 0 {
				send(t, s, frame{kind: kindAnswer, id: f.id})
			} else if f.kind == kindPing {
				send(t, s, frame{kind: kindPong, id: f.id})
			}
		}
	})
	cl := c.client(0, nil)
	responsive := func() bool {
		_, responsive := cl.Queueing(1, lanes.Ordinary)
		return responsive
	}
	answered := func() {
		t.Helper()
		if _, err := cl.Call(within(t, limit), 1, nil); err != nil || !responsive() {
			t.Fatalf("a node that answers is not responsive: %v", err)
		}
	}

	answered()
	begun := time.Now()
	_, _ = cl.Call(within(t, lanes.MaxSilence), 1, []byte("ignored"))
	eventually(t, "the node hangs", func() bool { return !responsive() })
	if took := time.Since(begun); took < lanes.MaxSilence {
		t.Errorf("it hangs after %v", took)
	}
	answered()
}

func TestStatementVectors(t *testing.T) {
	for _, c := range []struct {
		lane     lanes.Lane
		queueing time.Duration
		id       uint64
	}{
		{lanes.Ordinary, 50 * time.Millisecond, 0x4000_0000_0000_0032},
		{lanes.Batch, 2 * time.Second, 0x4000_0001_0000_07d0},
		{lanes.Query, math.MaxInt64, 0x4000_0002_ffff_ffff},
	} {
		if got := statementID(c.lane, c.queueing); got != c.id {
			t.Errorf("%v in lane %d: %#x, want %#x", c.queueing, c.lane, got, c.id)
		}
	}
	for _, id := range []uint64{probePing, 1, 1 << 32, drainPing, statementBase - 1, statementBase | 3<<32, 3 << 62} {
		if _, _, ok := parseStatement(id); ok {
			t.Errorf("%#x passes for a statement", id)
		}
	}
}

// Whatever parses encodes to the same id, and touches only its own lane.
func FuzzStatement(f *testing.F) {
	for _, id := range []uint64{0, drainPing, statementBase, statementBase | 2<<32 | math.MaxUint32, statementBase | 3<<32} {
		f.Add(id)
	}
	f.Fuzz(func(t *testing.T, id uint64) {
		lane, queueing, ok := parseStatement(id)
		if ok && (queueing < 0 || statementID(lane, queueing) != id) {
			t.Fatalf("%#x states %v in lane %d", id, queueing, lane)
		}

		var s session
		s.noteStatement(id)
		for other := range lanes.Count {
			if got := s.stated[other].Queueing(); got != 0 && (!ok || other != lane || got != queueing) {
				t.Fatalf("%#x has set lane %d to %v", id, other, got)
			}
		}
	})
}
