//go:build unix && integration

package agent

import (
	"bytes"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/tae/tae/internal/bench/stats"
	"github.com/tae/tae/internal/testing/e2e"
)

// BenchmarkTAE3BatchesAgainstPrevious compares the agent and nodes with those of TEST_TAE_E2E_OLD. They
// decrypt and rewrap batches of objects that were encrypted singly, and that no node has seen.
// Each iteration is a pair of runs, and the median ratio counts. Run it with -benchtime 9x.
func BenchmarkTAE3BatchesAgainstPrevious(b *testing.B) {
	const objects = 1024
	old := os.Getenv(e2e.PreviousVar)
	if old == "" {
		b.Skip("needs the programs of an earlier commit in " + e2e.PreviousVar)
	}
	now, previous := startTAE3Agent(b, e2e.Bin), startTAE3Agent(b, old)
	order := []*tae3Agent{now, previous}
	for _, a := range order {
		a.encryptSingly(b, objects)
		e2e.NewEpoch(b, a.cluster, "default")
	}
	for _, op := range []string{"decrypt", "rewrap"} {
		b.Run(op, func(b *testing.B) {
			rates := map[*tae3Agent][]float64{}
			for b.Loop() {
				for _, a := range order {
					rates[a] = append(rates[a], a.batchRate(b, op))
				}
				slices.Reverse(order)
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(stats.Median(rates[now]), "items/s")
			b.ReportMetric(medianRatio(rates[now], rates[previous]), "x-previous")
		})
	}
}

// batchRate sends all items at once, in batches of 128, and returns items per second.
func (a *tae3Agent) batchRate(b *testing.B, op string) float64 {
	a.forgetSignatures(b)
	agent, pid := startAgentFrom(b, a.programs, a.cluster.ClientConfig())
	defer syscall.Kill(pid, syscall.SIGKILL)
	wrkLoad{"encrypt", 1, 1}.body(b, agent) // connects, and fetches the certificate
	result := map[string]string{"decrypt": `"plaintext":`, "rewrap": `"ciphertext":`}[op]
	var all sync.WaitGroup
	begun := time.Now()
	for items := range slices.Chunk(a.items, 128) {
		all.Go(func() {
			code, body := agent.Do(b, http.MethodPost, "transit/"+op+"/default", `{"batch_input":[`+strings.Join(items, ",")+`]}`, nil)
			if code != http.StatusOK || bytes.Count(body, []byte(result)) != len(items) {
				b.Errorf("%s: status %d: %.500s", op, code, body)
			}
		})
	}
	all.Wait()
	return float64(len(a.items)) / time.Since(begun).Seconds()
}
