package bench

import (
	"context"
	"fmt"
	"slices"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/protocol"
)

// A Sweep is how rate and bytes depend on n and t, and cost on the batch.
type Sweep struct {
	*Report
	// Points are the batches of Report by what they are plotted against.
	ByNodes []NodesPoint `json:"by_nodes"`
	ByBatch []BatchPoint `json:"by_batch"`
}

// A NodesPoint is an encryption at one n and t.
type NodesPoint struct {
	Suite string  `json:"suite"`
	Curve string  `json:"curve"` // "t = 2", "t = n/2" or "t = n-1"
	N     int     `json:"n"`
	T     int     `json:"t"`
	Rate  float64 `json:"items_per_second"`
	Bytes float64 `json:"wire_bytes_per_item"`
}

// A BatchPoint is an encryption at one size of batch, at the first n and t.
type BatchPoint struct {
	Suite string  `json:"suite"`
	Batch int     `json:"batch"`
	CPU   float64 `json:"cpu_us_per_item"`
}

// thresholds are the curves of a sweep.
var thresholds = []struct {
	name string
	of   func(n int) int
}{
	{"t = 2", func(int) int { return 2 }},
	{"t = n/2", func(n int) int { return n / 2 }},
	{"t = n-1", func(n int) int { return n - 1 }},
}

// RunSweep measures encryption in batches of the first given size for every n and the
// thresholds 2, n/2 and n-1 where the suite allows them, and in every given size of
// batch at the smallest n with t = 2.
func RunSweep(ctx context.Context, o Options, nodes []int) (*Sweep, error) {
	if len(nodes) == 0 || slices.Min(nodes) < 3 || slices.Max(nodes) > dprf.MaxNodes {
		return nil, fmt.Errorf("%w: a sweep needs cluster sizes from 3 to %d", ErrUsage, dprf.MaxNodes)
	}
	if len(o.Batches) == 0 || len(o.InFlight) == 0 || len(o.Sizes) == 0 {
		return nil, fmt.Errorf("%w: a sweep needs a batch size, a concurrency and a message size", ErrUsage)
	}
	curve := map[dprf.Params][]string{}
	o.Params = nil
	for _, n := range nodes {
		for _, t := range thresholds {
			p := dprf.Params{N: n, T: t.of(n)}
			if p.T < 2 {
				continue
			}
			if curve[p] == nil {
				o.Params = append(o.Params, p)
			}
			curve[p] = append(curve[p], t.name)
		}
	}
	s := &Sweep{}
	smallest := dprf.Params{N: slices.Min(nodes), T: 2}
	var err error
	s.Report, err = o.each(ctx, func(suite protocol.Suite, p dprf.Params) (*RunReport, error) {
		batches := o.Batches[:1]
		if p == smallest {
			batches = o.Batches
		}
		run, err := runOne(ctx, &o, suite, p, func(c *cluster) ([]*load, error) { return c.encryptions(ctx, &o, batches) })
		if err != nil {
			return nil, err
		}
		for i, row := range run.Rows {
			if i == 0 {
				for _, name := range curve[p] {
					s.ByNodes = append(s.ByNodes, NodesPoint{run.Suite, name, p.N, p.T, row.ItemsPerSecond.Median, row.Bytes.Median})
				}
			}
			if p == smallest {
				s.ByBatch = append(s.ByBatch, BatchPoint{run.Suite, row.Batch, row.CPU.Median})
			}
		}
		return run, nil
	})
	return s, err
}

// encryptions are the loads that measure encryption alone.
func (c *cluster) encryptions(ctx context.Context, o *Options, batches []int) ([]*load, error) {
	var loads []*load
	for _, batch := range batches {
		list, err := c.product(ctx, batch, o.InFlight[0], o.Sizes[0])
		if err != nil {
			return nil, err
		}
		loads = append(loads, list[0])
	}
	return loads, nil
}
