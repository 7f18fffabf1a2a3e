//go:build system && unix && integration

package agent

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tae/tae/internal/bench/stats"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/vaulttest"
)

// A contest is an agent and the servers that it is compared with.
type contest struct {
	agent    vaulttest.Server
	pid      int // of the agent
	vault    vaulttest.Server
	empty    vaulttest.Server
	previous *vaulttest.Server // the agent and nodes of TEST_TAE_E2E_OLD, if that is set
}

// startContest starts an agent with these settings, on a cluster of 2 of 4.
func startContest(b *testing.B, settings string) *contest {
	c := &contest{vault: startAuditedVault(b), empty: startEmptyHandler(b)}
	c.agent, c.pid = startLoopbackAgent(b, startConfigured(b, e2e.Bin, 4, settings))
	if old := os.Getenv(e2e.PreviousVar); old != "" {
		previous, _ := startAgentFrom(b, old, startConfigured(b, old, 4, settings))
		c.previous = &previous
	}
	return c
}

// startEmptyHandler starts net/http with a handler that does no work. No agent can be faster.
func startEmptyHandler(b *testing.B) vaulttest.Server {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"data":{"ciphertext":"none"}}`)
	}))
	b.Cleanup(s.Close)
	return vaulttest.Server{URL: s.URL, Token: "none"}
}

// run loads the servers in turn, once for each iteration of b, and reports medians. It returns
// the agent's items per second.
func (c *contest) run(b *testing.B, load wrkLoad) float64 {
	servers := []*vaulttest.Server{&c.vault, &c.agent}
	if c.previous != nil {
		servers = append(servers, c.previous)
	}
	if load.batch == 1 { // a batch is no more work for the empty handler than one item
		servers = append(servers, &c.empty)
	}
	rates := map[*vaulttest.Server][]float64{}
	for b.Loop() {
		for _, s := range servers {
			rates[s] = append(rates[s], load.run(b, *s))
		}
		slices.Reverse(servers)
	}
	rate := stats.Median(rates[&c.agent])
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(rate, "items/s")
	b.ReportMetric(medianRatio(rates[&c.agent], rates[&c.vault]), "x-vault")
	if c.previous != nil {
		b.ReportMetric(medianRatio(rates[&c.agent], rates[c.previous]), "x-previous")
	}
	if load.batch == 1 {
		b.ReportMetric(medianRatio(rates[&c.empty], rates[&c.vault]), "empty-x-vault")
	}
	return rate
}

func medianRatio(numerators, denominators []float64) float64 {
	ratios := make([]float64, len(numerators))
	for i := range ratios {
		ratios[i] = numerators[i] / denominators[i]
	}
	return stats.Median(ratios)
}

// BenchmarkAgentAtFixedRate reports the latency of encryptions that arrive at a fixed rate, at 2 of
// 4 with full checks. Unlike wrk's callers, they do not wait for a response before the next request,
// so a group that waits for them only delays its members. Run it with -benchtime 5x.
func BenchmarkAgentAtFixedRate(b *testing.B) {
	c := startContest(b, fullChecks)
	for _, perSecond := range []int{500, 2000, 4000, 8000} {
		b.Run(fmt.Sprint("rate=", perSecond), func(b *testing.B) {
			var now, previous []float64
			for b.Loop() {
				now = append(now, medianLatency(b, c.agent, perSecond))
				if c.previous != nil {
					previous = append(previous, medianLatency(b, *c.previous, perSecond))
				}
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(stats.Median(now), "p50-ms")
			if c.previous != nil {
				b.ReportMetric(medianRatio(now, previous), "x-previous-p50")
			}
		})
	}
}

// medianLatency sends requests for one second, and returns milliseconds.
func medianLatency(b *testing.B, s vaulttest.Server, perSecond int) float64 {
	const connections = 256
	web := &http.Client{Transport: &http.Transport{MaxConnsPerHost: connections, MaxIdleConnsPerHost: connections}}
	defer web.CloseIdleConnections()
	body := wrkLoad{"encrypt", 1, 1}.body(b, s)
	latencies := make([]float64, perSecond)
	var requests errgroup.Group
	begun := time.Now()
	for i := range latencies {
		time.Sleep(time.Until(begun.Add(time.Duration(i) * time.Second / time.Duration(perSecond))))
		requests.Go(func() error {
			sent := time.Now()
			err := postEncrypt(web, s, body)
			latencies[i] = 1000 * time.Since(sent).Seconds()
			return err
		})
	}
	e2e.OrFatal(b, requests.Wait())
	return stats.Median(latencies)
}

func postEncrypt(web *http.Client, s vaulttest.Server, body string) error {
	request, err := http.NewRequest(http.MethodPost, s.URL+"/v1/transit/encrypt/default", strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("X-Vault-Token", s.Token)
	response, err := web.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("encrypt: %s", response.Status)
	}
	_, err = io.Copy(io.Discard, response.Body)
	return err
}
