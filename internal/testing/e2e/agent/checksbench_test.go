//go:build unix && integration

package agent

import (
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/bench/stats"
	"github.com/tae/tae/internal/testing/e2e"
)

const fullChecks = "encryption_checks: full\n"

// BenchmarkFullChecks measures 2 of 4 with encryption_checks: full. It compares the agent with Vault
// as BenchmarkAgentAgainstVault does, and the SDK's encryption with the default checks at 2 of 3.
// Run it with -benchtime 1x.
func BenchmarkFullChecks(b *testing.B) {
	c := startContest(b, 4, fullChecks)
	for _, op := range []string{"encrypt", "decrypt"} {
		for _, load := range []wrkLoad{{op, 1, 1}, {op, 32, 1}, {op, 256, 1}, {op, 8, 128}} {
			b.Run(fmt.Sprintf("%s/callers=%d/batch=%d", op, load.callers, load.batch), func(b *testing.B) { c.run(b, load) })
		}
	}
	b.Run("SDK/callers=10/batch=128", func(b *testing.B) {
		byDefault := startConfigured(b, e2e.Bin, 3, "")
		rate := batchRate(b, c.config)
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(rate, "items/s")
		b.ReportMetric(rate/batchRate(b, byDefault), "x-default")
	})
}

// BenchmarkRequiredChecks compares, at 2 of 4 and for a client with full checks, nodes that require
// them with nodes that do not. The clusters take short turns, and x-time is the median ratio of
// their times. Run it with -benchtime 1x.
func BenchmarkRequiredChecks(b *testing.B) {
	open := func(require bool) *client.Keyset {
		c, err := client.Open(b.Context(), client.WithConfigFile(e2e.StartRequiring(b, require).ClientConfig()), client.WithEncryptionChecks(client.ChecksFull))
		e2e.OrFatal(b, err)
		b.Cleanup(func() { c.Close() })
		return c.Keyset("default")
	}
	keysets := [2]*client.Keyset{open(false), open(true)}
	for _, size := range []int{1, 128} {
		b.Run(fmt.Sprint("batch=", size), func(b *testing.B) {
			items := slices.Repeat([]client.Item{{Data: make([]byte, 32)}}, size)
			ratios := make([]float64, 401)
			for turn := range ratios {
				var took [2]time.Duration
				for _, i := range [2]int{turn % 2, 1 - turn%2} {
					took[i] = timeRequests(b, keysets[i], items)
				}
				ratios[turn] = took[1].Seconds() / took[0].Seconds()
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(stats.Median(ratios), "x-time")
		})
	}
}

// timeRequests returns how long 20 requests take, one after another.
func timeRequests(b *testing.B, k *client.Keyset, items []client.Item) time.Duration {
	begun := time.Now()
	for range 20 {
		results, err := k.EncryptBatch(b.Context(), items)
		e2e.OrFatal(b, err)
		e2e.OrFatal(b, results[0].Err) // they share one request
	}
	return time.Since(begun)
}

// startConfigured starts a cluster with threshold 2, and returns its client.yaml with further settings.
func startConfigured(b *testing.B, programs string, nodes int, settings string) string {
	cluster, err := e2e.StartClusterFrom(programs, b.TempDir(), nodes, 2)
	e2e.OrFatal(b, err)
	b.Cleanup(cluster.Stop)
	config, err := os.ReadFile(cluster.ClientConfig())
	e2e.OrFatal(b, err)
	e2e.OrFatal(b, os.WriteFile(cluster.ClientConfig(), append(config, settings...), 0o600))
	return cluster.ClientConfig()
}

// batchRate returns how many 32-byte messages a second ten callers encrypt in batches of 128.
func batchRate(b *testing.B, config string) float64 {
	c, err := client.Open(b.Context(), client.WithConfigFile(config))
	e2e.OrFatal(b, err)
	defer c.Close()
	k := c.Keyset("default")
	_, err = k.Info(b.Context())
	e2e.OrFatal(b, err)
	items := make([]client.Item, 128)
	for i := range items {
		items[i].Data = make([]byte, 32)
	}
	var encrypted atomic.Int64
	var callers errgroup.Group
	begun := time.Now()
	for range 10 {
		callers.Go(func() error {
			for time.Since(begun) < 2*time.Second {
				results, err := k.EncryptBatch(b.Context(), items)
				if err != nil {
					return err
				}
				if err := results[0].Err; err != nil { // they share one request
					return err
				}
				encrypted.Add(int64(len(items)))
			}
			return nil
		})
	}
	e2e.OrFatal(b, callers.Wait())
	return float64(encrypted.Load()) / time.Since(begun).Seconds()
}
