//go:build system && unix && integration

package agent

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/bench"
	"github.com/tae/tae/internal/bench/stats"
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
	c := startContest(b, fullChecks)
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
				curve, err := openLoop(b, *s.server).Measure(b.Context())
				e2e.OrFatal(b, err)
				run.Curve = curve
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

// BenchmarkOverloadAgainstPrevious offers the same overloads to the agent and to that of TEST_TAE_E2E_OLD. They take
// turns, since the successes of a single run differ by a factor of two. Run it with -benchtime 6x.
func BenchmarkOverloadAgainstPrevious(b *testing.B) {
	c := startContest(b, fullChecks)
	if c.previous == nil {
		b.Skip("set", e2e.PreviousVar)
	}
	current, previous := openLoop(b, c.agent), openLoop(b, *c.previous)
	capacity, err := current.Capacity(b.Context())
	e2e.OrFatal(b, err)

	for _, multiple := range []float64{2, 5} {
		b.Run(fmt.Sprint("load=", multiple), func(b *testing.B) {
			turns := []*bench.OpenLoop{current, previous}
			successes := map[*bench.OpenLoop][]float64{}
			for b.Loop() {
				for _, loop := range turns {
					point, err := loop.Offer(b.Context(), multiple*capacity)
					e2e.OrFatal(b, err)
					successes[loop] = append(successes[loop], point.Successes)
				}
				slices.Reverse(turns)
			}

			b.Logf("capacity %.0f calls/s; successes %.0f, previous %.0f", capacity, successes[current], successes[previous])
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(stats.Median(successes[current])/capacity, "of-capacity")
			b.ReportMetric(medianRatio(successes[current], successes[previous]), "x-previous")
		})
	}
}

// openLoop returns callers that encrypt batches through a server, until b ends.
func openLoop(b *testing.B, s vaulttest.Server) *bench.OpenLoop {
	const connections = 16_000
	request, err := http.NewRequest(http.MethodPost, s.URL+"/v1/transit/encrypt/default", strings.NewReader(wrkLoad{"encrypt", 1, *capacityBatch}.body(b, s)))
	e2e.OrFatal(b, err)
	request.Header.Set("X-Vault-Token", s.Token)
	caller := &leanCaller{address: request.Host, idle: make(chan net.Conn, 64)}
	e2e.OrFatal(b, request.Write(&caller.request))
	b.Cleanup(caller.close)

	return &bench.OpenLoop{
		Call:     caller.call,
		Expected: func(error) bool { return true }, // a server may also refuse, or close a connection
		Callers:  32,
		MaxCalls: connections,
		Deadline: 2 * time.Second,
		Duration: 10 * time.Second,
		Progress: func(int, int, string) {},
	}
}

// A leanCaller repeats one request. With thousands of connections, http.Client would take the cores from the server.
type leanCaller struct {
	address string
	request bytes.Buffer
	idle    chan net.Conn
}

// call closes its connection if the deadline of ctx passes, as any HTTP client does.
func (c *leanCaller) call(ctx context.Context) (err error) {
	var conn net.Conn
	select {
	case conn = <-c.idle:
	default:
		if conn, err = new(net.Dialer).DialContext(ctx, "tcp", c.address); err != nil {
			return err
		}
		// Thousands of closed connections would otherwise keep their ports for a minute.
		_ = conn.(*net.TCPConn).SetLinger(0)
	}

	deadline, _ := ctx.Deadline()
	if err := errors.Join(conn.SetDeadline(deadline), c.exchange(conn)); err != nil {
		return errors.Join(err, conn.Close())
	}
	select {
	case c.idle <- conn:
		return nil
	default:
		return conn.Close()
	}
}

func (c *leanCaller) exchange(conn net.Conn) error {
	if _, err := conn.Write(c.request.Bytes()); err != nil {
		return err
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	_, err = io.Copy(io.Discard, response.Body)
	return err
}

func (c *leanCaller) close() {
	for range len(c.idle) {
		_ = (<-c.idle).Close()
	}
}
