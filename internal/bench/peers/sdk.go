//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math"

	"github.com/tae/tae/internal/bench"
)

var operations = []string{"encrypt", "decrypt"}

// results are the rows of one `tae-client bench`.
type results []bench.Row

// bench measures the recommended cluster.
func (c *comparison) bench(ctx context.Context, v version, only string, args ...string) (results, error) {
	return c.benchWith(ctx, v, only, append(args, "--nodes=4", "--threshold=2", "--full-checks")...)
}

func (c *comparison) benchWith(ctx context.Context, v version, only string, args ...string) (results, error) {
	var out bytes.Buffer
	command := append([]string{c.path(v, "tae-client"), "bench"}, args...)
	if _, err := run(ctx, &out, append(command, "--json", "--reps=7", "--duration=100ms", "--only", only)...); err != nil {
		return nil, err
	}
	var report bench.Report
	if err := json.Unmarshal(out.Bytes(), &report); err != nil {
		return nil, err
	}
	return report.Runs[0].Rows, nil
}

// find returns a row. The values of a missing one are NaN.
func (r results) find(subject, op string, batch, inFlight int) bench.Row {
	for _, row := range r {
		if row.Subject == subject && row.Op == op && row.Batch == batch && row.InFlight == inFlight {
			return row
		}
	}
	none := bench.Stat{Median: math.NaN()}
	return bench.Row{ItemsPerSecond: none, CPU: none, ClientCPU: none, Allocs: none, Bytes: none, P50: &none}
}

// rate returns thousands of items per second.
func (r results) rate(subject, op string, batch, inFlight int) float64 {
	return r.find(subject, op, batch, inFlight).ItemsPerSecond.Median / 1000
}

func (c *comparison) tae1(ctx context.Context) error {
	r, err := c.bench(ctx, now, "^tae1.*(B|grouped)$|^libp2p", "--batch=128,512", "--singles=128")
	if err != nil {
		return err
	}
	for _, op := range operations {
		name := "tae1 " + op
		for _, batch := range []int{128, 512} {
			c.add(now, fmt.Sprintf("%s, batches of %d, 1000/s", name, batch), r.rate("tae1", op, batch, 10))
		}
		callers, p50 := r.rate("tae1", op, 1, 128), r.find("tae1", op, 1, 1).P50.Median
		c.add(now, name+", 128 callers, 1000/s", callers)
		c.add(now, name+", 128 callers ÷ batches of 128", callers/r.rate("tae1", op, 128, 10))
		c.add(now, name+", one caller, p50 in µs", p50)
		c.add(now, name+", one caller, p50 ÷ libp2p echo", p50/r.find("libp2p echo", "2 nodes", 1, 1).P50.Median)
	}
	return c.againstDiSE(ctx)
}

func (c *comparison) againstDiSE(ctx context.Context) error {
	r, err := c.bench(ctx, now, "^(tae1|dise1).* x 10 ", "--batch=128,512", "--no-audit")
	if err != nil {
		return err
	}
	for _, op := range operations {
		for _, batch := range []int{128, 512} {
			ratio := r.rate("tae1", op, batch, 10) / r.rate("dise1", op, batch, 10)
			c.add(now, fmt.Sprintf("tae1 %s, batches of %d, **audit off**, ÷ dise1", op, batch), ratio)
		}
	}
	return nil
}

func (c *comparison) bytes(ctx context.Context) error {
	r, err := c.benchWith(ctx, now, "^tae1 decrypt, 128", "--n=10", "--t=6", "--inflight=1")
	if err != nil {
		return err
	}
	c.add(now, "tae1 decrypt at 6 of 10, wire bytes per item", r.find("tae1", "decrypt", 128, 1).Bytes.Median)
	return nil
}

func (c *comparison) tae3(ctx context.Context) error {
	r, err := c.benchWith(ctx, now, "^tae3 (encrypt|decrypt, 128)|^scalar", "--suite=tae3", "--inflight=4")
	if err != nil {
		return err
	}
	unit := r.find("scalar mult", "", 16, 1).CPU.Median
	for _, op := range operations {
		name := "tae3 " + op + ", batches of 128, "
		c.add(now, name+"1000/s", r.rate("tae3", op, 128, 4))
		c.add(now, name+"CPU ÷ scalar multiplication", r.find("tae3", op, 128, 4).CPU.Median/unit)
	}
	p50 := r.find("tae3", "encrypt", 1, 1).P50.Median
	c.add(now, "tae3 encrypt, one caller, p50 in µs", p50)
	c.add(now, "tae3 encrypt, one caller, p50 ÷ scalar multiplication", p50/unit)
	return nil
}

func (c *comparison) rotation(ctx context.Context) error {
	r, err := c.bench(ctx, now, "^tae1 (encrypt|rotate).*B$", "rotate", "--mib=1")
	if err != nil {
		return err
	}
	rate := r.rate("tae1", "rotate", 128, 1)
	c.add(now, "checked rotation, 1000/s", rate)
	c.add(now, "checked rotation ÷ encryption", rate/r.rate("tae1", "encrypt", 128, 10))
	c.add(now, "checked rotation, allocations per object", r.find("tae1", "rotate", 128, 1).Allocs.Median)
	return nil
}
