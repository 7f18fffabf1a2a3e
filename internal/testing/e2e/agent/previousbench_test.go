//go:build unix && integration

package agent

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/vaulttest"
)

// BenchmarkClientAgainstPrevious reports the speed of a new process that encrypts one message, and
// of the agent under 32 callers, relative to the programs of an earlier commit. Both take turns on
// one cluster with default settings (2 of 3), and the median ratio counts. Run it with -benchtime 1x.
func BenchmarkClientAgainstPrevious(b *testing.B) {
	old := os.Getenv(e2e.PreviousVar)
	if old == "" {
		b.Skip("needs the programs of an earlier commit in " + e2e.PreviousVar)
	}
	cluster, err := e2e.StartCluster(b.TempDir(), 3, 2)
	if err != nil {
		b.Fatal(err)
	}
	defer cluster.Stop()
	config := cluster.ClientConfig()
	compare := func(b *testing.B, rounds int, rate func(programs string) float64) {
		ratios := make([]float64, rounds)
		for i := range ratios {
			order, rates := []string{old, e2e.Bin, old}[i%2:][:2], map[string]float64{}
			for _, programs := range order {
				rates[programs] = rate(programs)
			}
			ratios[i] = rates[e2e.Bin] / rates[old]
		}
		slices.Sort(ratios)
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(ratios[rounds/2], "x-previous")
	}
	for _, use := range []string{"first", "later", "node-down"} {
		b.Run("command/use="+use, func(b *testing.B) {
			if use == "node-down" {
				cluster.StopNode(3)
				defer func() {
					e2e.OrFatal(b, cluster.StartNode(3))
					e2e.OrFatal(b, cluster.AwaitNode(b.Context(), 3))
				}()
			}
			compare(b, 101, func(programs string) float64 {
				if use == "first" {
					_ = os.Remove(config + ".keysets")
				}
				cmd, begun := exec.Command(filepath.Join(programs, "tae-client"), "encrypt", "--config", config), time.Now()
				cmd.Stdin = strings.NewReader("secret")
				if out, err := cmd.CombinedOutput(); err != nil {
					b.Fatalf("%v\n%s", err, out)
				}
				return 1 / time.Since(begun).Seconds()
			})
		})
	}
	for _, metrics := range []string{"off", "on"} {
		b.Run("agent/metrics="+metrics, func(b *testing.B) {
			agents, flags := map[string]vaulttest.Server{}, map[string][]string{"on": {"--metrics-listen", "127.0.0.1:0"}}
			agents[old], _ = startAgentFrom(b, old, config)
			agents[e2e.Bin], _ = startAgentFrom(b, e2e.Bin, config, flags[metrics]...)
			compare(b, 7, func(programs string) float64 { return wrkLoad{"encrypt", 32, 1}.run(b, agents[programs]) })
		})
	}
	b.Run("agent/watch-files", func(b *testing.B) {
		agents := map[string]vaulttest.Server{}
		agents[old], _ = startAgentFrom(b, old, config)
		agents[e2e.Bin], _ = startAgentFrom(b, e2e.Bin, config, "--watch-files")
		compare(b, 7, func(programs string) float64 { return wrkLoad{"encrypt", 32, 1}.run(b, agents[programs]) })
	})
}
