//go:build unix

package commands

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/e2e"
)

// BenchmarkSmallFilesAgainstPrevious reports how many files of 1 KiB `encrypt --output-dir` encrypts,
// for each second and for each second of its processor time, relative to the programs of an earlier
// commit. Both take turns on one cluster with default settings (2 of 3), and the median ratio counts.
func BenchmarkSmallFilesAgainstPrevious(b *testing.B) {
	old := os.Getenv(e2e.PreviousVar)
	if old == "" {
		b.Skip("needs the programs of an earlier commit in " + e2e.PreviousVar)
	}
	cluster, err := e2e.StartCluster(b.TempDir(), 3, 2)
	e2e.OrFatal(b, err)
	b.Cleanup(cluster.Stop)
	in, out := b.TempDir(), filepath.Join(b.TempDir(), "out")
	for i := range 2000 {
		e2e.OrFatal(b, os.WriteFile(filepath.Join(in, fmt.Sprint(i)), make([]byte, 1024), 0o600))
	}
	type cost struct{ wall, cpu float64 }
	encrypt := func(programs string) cost {
		e2e.OrFatal(b, os.RemoveAll(out))
		cmd := exec.Command(filepath.Join(programs, "tae-client"), "--config", cluster.ClientConfig(), "encrypt", "--output-dir", out, in)
		begun := time.Now()
		if text, err := cmd.CombinedOutput(); err != nil {
			b.Fatalf("%v: %.1000s", err, text)
		}
		return cost{time.Since(begun).Seconds(), (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()}
	}
	var wall, cpu []float64
	for b.Loop() {
		order := []string{old, e2e.Bin}
		if len(wall)%2 == 1 {
			slices.Reverse(order)
		}
		costs := map[string]cost{}
		for _, programs := range order {
			costs[programs] = encrypt(programs)
		}
		wall = append(wall, costs[old].wall/costs[e2e.Bin].wall)
		cpu = append(cpu, costs[old].cpu/costs[e2e.Bin].cpu)
	}
	slices.Sort(wall)
	slices.Sort(cpu)
	b.ReportMetric(wall[len(wall)/2], "x-previous")
	b.ReportMetric(cpu[len(cpu)/2], "x-previous-cpu")
}
