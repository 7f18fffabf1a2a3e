//go:build unix && integration

package agent

import (
	"bytes"
	"context"
	"flag"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/tae/tae/internal/bench"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/vaulttest"
)

var (
	capacityBatch = flag.Int("capacity-batch", 128, "items in a call of BenchmarkPastCapacity")
	capacityPlot  = flag.String("capacity-plot", "", "file for the plot of BenchmarkPastCapacity")
)

// BenchmarkPastCapacity offers the agent, at 2 of 4 with full checks, and Vault multiples of their own capacities.
// The calls are batches, because single ones would cost this process as much as they cost the servers.
func BenchmarkPastCapacity(b *testing.B) {
	c := startContest(b, 4, fullChecks)
	servers := []struct {
		name   string
		server *vaulttest.Server
	}{{"agent", &c.agent}, {"previous", c.previous}, {"Vault", &c.vault}} // Vault is last, since it works off abandoned calls

	var report bench.OverloadReport
	for _, s := range servers {
		if s.server == nil {
			continue
		}
		b.Run(s.name, func(b *testing.B) {
			run := bench.OverloadRun{Name: s.name}
			for b.Loop() {
				run.Curve = curveOf(b, *s.server)
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(run.Capacity, "calls/s")
			e2e.OrFatal(b, run.Print(b.Output()))
			report.Runs = append(report.Runs, run)
		})
	}

	if *capacityPlot != "" {
		var plot bytes.Buffer
		e2e.OrFatal(b, report.Plot(&plot))
		e2e.OrFatal(b, os.WriteFile(*capacityPlot, plot.Bytes(), 0o644))
	}
}

func curveOf(b *testing.B, s vaulttest.Server) bench.Curve {
	const connections = 16_000
	web := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 1000}}
	defer web.CloseIdleConnections()
	body := wrkLoad{"encrypt", 1, *capacityBatch}.body(b, s)

	curve, err := bench.OpenLoop{
		Call:     func(ctx context.Context) error { return postEncrypt(ctx, web, s, body) },
		Expected: func(error) bool { return true }, // a server may also refuse, or close a connection
		Callers:  32,
		MaxCalls: connections,
		Deadline: 2 * time.Second,
		Duration: 10 * time.Second,
		Progress: func(int, int, string) {},
	}.Measure(b.Context())
	e2e.OrFatal(b, err)
	return curve
}
