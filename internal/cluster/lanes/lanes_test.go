package lanes

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/tae/tae/internal/cluster/drift"
	"github.com/tae/tae/internal/cluster/fullchecks"
	"github.com/tae/tae/internal/cluster/nodelist"
	"github.com/tae/tae/internal/cluster/rights"
	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/protocol"
)

func TestQueries(t *testing.T) {
	queries := []protocol.Op{protocol.RequestOp(protocol.KeysetsRequest("default", 0)), protocol.OpStatus, protocol.OpCapabilities,
		nodelist.Op, storereport.OpPeriod, rights.Op, rights.OpDailyLimit, rights.OpPattern, fullchecks.Op, drift.OpKeys}
	for op := range 256 {
		req := []byte{1, byte(op)}
		want := Ordinary
		if slices.Contains(queries, protocol.Op(op)) {
			want = Query
		}
		if got := Of(req); got != want {
			t.Errorf("operation %d is in lane %d", op, got)
		}
		if Of(append(req, make([]byte, MaxQuery)...)) == Query {
			t.Errorf("a long request of operation %d is a query", op)
		}
	}
	if Of(nil) != Ordinary {
		t.Error("an empty request is not ordinary")
	}
}

func TestLimits(t *testing.T) {
	for _, c := range []struct {
		workers, cores int
		want           limits
	}{
		{8, 1, limits{all: 8, ofKey: 6, batches: 4, queries: 2, queriesOfKey: 1}},
		{64, 8, limits{all: 64, ofKey: 48, batches: 32, queries: 16, queriesOfKey: 8}},
		{12, 8, limits{all: 12, ofKey: 9, batches: 8, queries: 3, queriesOfKey: 1}},
		{1, 8, limits{all: 1, ofKey: 1, batches: 1, queries: 2, queriesOfKey: 1}},
	} {
		if got := limitsOf(c.workers, c.cores); got != c.want {
			t.Errorf("%d workers on %d cores: %+v", c.workers, c.cores, got)
		}
	}
}

// flood queues a hundred requests, and returns the workers that they get, now or later.
func flood(ctx context.Context, a *Allowance, lane Lane) chan Worker {
	got := make(chan Worker, 100)
	for range cap(got) {
		go func() {
			if w, ok := a.Acquire(ctx, lane); ok {
				got <- w
			}
		}()
	}
	synctest.Wait()
	return got
}

func TestWhoGetsWorkers(t *testing.T) {
	type step struct {
		key  int
		lane Lane
		want int
	}
	for name, c := range map[string]struct {
		cores int
		steps []step
	}{
		"batches leave half":                   {1, []step{{0, Batch, 4}, {1, Batch, 0}, {0, Ordinary, 2}, {1, Ordinary, 2}}},
		"batches use every core":               {8, []step{{0, Batch, 6}, {1, Batch, 2}}},
		"a key's waiting batches block nobody": {1, []step{{0, Ordinary, 6}, {0, Batch, 0}, {1, Batch, 2}}},
		"queries use free workers":             {1, []step{{0, Query, 7}}},
		"queries have a small reserve":         {1, []step{{0, Ordinary, 6}, {1, Ordinary, 2}, {0, Query, 1}, {1, Query, 1}, {2, Query, 0}}},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			workers := NewWorkers(8, c.cores)
			keys := []*Allowance{workers.NewAllowance(), workers.NewAllowance(), workers.NewAllowance()}
			var held []Worker
			for _, s := range c.steps {
				got := flood(ctx, keys[s.key], s.lane)
				if len(got) != s.want {
					t.Errorf("%s: %+v got %d", name, s, len(got))
				}
				for range len(got) {
					held = append(held, <-got)
				}
			}

			cancel()
			synctest.Wait()
			for _, w := range held {
				w.Release()
			}
			if workers.Busy() != 0 || len(flood(t.Context(), keys[0], Ordinary)) != 6 {
				t.Errorf("%s: abandoned requests have kept workers", name)
			}
		})
	}
}

func TestKeysTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		workers := NewWorkers(8, 1)
		first := flood(t.Context(), workers.NewAllowance(), Batch)
		second := flood(t.Context(), workers.NewAllowance(), Batch)
		(<-first).Release()
		synctest.Wait()
		if len(second) != 1 {
			t.Error("a key's batch waits for all earlier ones of another key")
		}
	})
}

// Each rewrap begins with a query, so the reserve alone would limit their rate.
func TestWaitingQueryTakesAnyWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := flood(t.Context(), NewWorkers(8, 1).NewAllowance(), Query)
		for range 10 {
			(<-got).Release()
			synctest.Wait()
			if len(got) != 7 {
				t.Fatalf("%d queries run", len(got))
			}
		}
	})
}
