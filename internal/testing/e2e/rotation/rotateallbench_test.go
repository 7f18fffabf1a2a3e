package rotation

import (
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/testing/e2e"
)

// BenchmarkRotateAll compares the CPU time that 2-of-3 nodes spend on `keyset rotate --all`
// with 1,000 keysets and with 100. A ratio of 10 is linear.
func BenchmarkRotateAll(b *testing.B) {
	for b.Loop() {
		few, many := rotateAllCost(b, 100), rotateAllCost(b, 1000)
		b.ReportMetric(few.Seconds(), "cpu-s/100")
		b.ReportMetric(many.Seconds(), "cpu-s/1000")
		b.ReportMetric(float64(many)/float64(few), "1000/100")
	}
}

func rotateAllCost(b *testing.B, keysets int) time.Duration {
	program := filepath.Join(e2e.Bin, "tae-node")
	c, err := devcluster.Start(b.Context(), devcluster.Options{Dir: b.TempDir(), Nodes: 3, Threshold: 2, Program: program})
	e2e.OrFatal(b, err)
	defer c.Stop()
	e2e.CreateManyKeysets(b, c, keysets, 2)
	spent := func() (total time.Duration) {
		for _, dir := range c.NodeDirs() {
			total += e2e.CPUTime(b, dir)
		}
		return total
	}
	before := spent()
	if out, err := exec.CommandContext(b.Context(), program, "keyset", "rotate", "--all", "--dir", c.NodeDirs()[0]).CombinedOutput(); err != nil {
		b.Fatalf("%v\n%s", err, out)
	}
	return spent() - before
}
