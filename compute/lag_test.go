package compute

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/compute/wire"
	"github.com/tae/tae/protocol"
)

// delay makes nodes respond late to one operation, and counts the jobs that each node begins.
func (c *cluster) delay(op protocol.Op, by map[int]time.Duration) *[5]atomic.Int64 {
	begun := new([5]atomic.Int64)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.latency = func(node int, req *wire.Request) time.Duration {
		if req.Op == wire.OpBegin {
			begun[node].Add(1)
		}
		if req.Op == op {
			return by[node]
		}
		return 0
	}
	return begun
}

func TestLaggingNodes(t *testing.T) {
	skipShort(t)
	withCluster(t, 4, 2, func(c *cluster) {
		const slow = 6 * time.Second
		hr := c.table("hr")

		for _, op := range []protocol.Op{wire.OpBegin, wire.OpPut} {
			c.delay(op, map[int]time.Duration{1: slow})
			began := time.Now()
			c.wantTotal(hr, totalCSV, nil)
			if took := time.Since(began); took > 3*grace {
				c.Errorf("n1 is slow at operation %d: the run took %v, want at most %v", op, took, 3*grace)
			}

			time.Sleep(slow) // far less than a job takes to expire
			job, err := c.send("rival", 1, c.request(wire.OpBegin, 1, hr))
			if err != nil {
				c.Fatalf("n1 is slow at operation %d: got %v, want its job to have ended", op, err)
			}
			c.wantCode("rival", wire.Request{Op: wire.OpEnd, Job: wire.JobID(job)}, protocol.CodeOK)
		}

		begun := c.delay(wire.OpPut, map[int]time.Duration{1: slow})
		part, all := must(newJobs(total.plan, []*Table{hr}))[0], &opened{values: make([][]int64, 1)}
		all.avoid = dprf.SetOf(2) // as after a passing failure
		for range 2 {
			must(0, all.run(c.Context(), c.client("reader"), part, true))
		}
		if n := begun[1].Load(); n != 1 {
			c.Errorf("the slow node got %d of two parts, want only the first", n)
		}

		begun = c.delay(wire.OpPut, map[int]time.Duration{2: slow, 3: slow + time.Second})
		c.wantTotal(hr, totalCSV, nil)
		if begun[4].Load() > 0 {
			c.Error("one quick node has made the others count as lagging")
		}

		c.stop(4)
		c.delay(wire.OpPut, map[int]time.Duration{1: slow})
		began := time.Now()
		c.wantTotal(hr, totalCSV, nil)
		if took := time.Since(began); took < slow {
			c.Errorf("without a further node, the run took %v, and so lacked the slow node's votes", took)
		}
	})
}
