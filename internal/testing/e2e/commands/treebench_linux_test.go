//go:build system

package commands

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/tae/tae/internal/bench/stats"
	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/testing/e2e"
)

// BenchmarkSmallFilesAgainstPrevious encrypts and decrypts 10,000 files of 1 KiB with --output-dir, and rotates them. It reports the
// CPU time of the client and the nodes together, also for a second encryption with nothing changed. Each release runs on its own nodes, at 2 of 4 with full checks.
// Run it with -benchtime 3x.
func BenchmarkSmallFilesAgainstPrevious(b *testing.B) {
	old := os.Getenv(e2e.PreviousVar)
	if old == "" {
		b.Skip("needs the programs of an earlier commit in " + e2e.PreviousVar)
	}
	plain := smallFiles(b, 10_000, 1<<10)
	ours, previous := startTreeRig(b, e2e.Bin), startTreeRig(b, old)

	order := []*treeRig{ours, previous}
	for b.Loop() {
		for _, rig := range order {
			dir := b.TempDir()
			objects := filepath.Join(dir, "objects")
			rig.run(b, "encrypt", "encrypt", "--output-dir", objects, plain)
			rig.run(b, "unchanged", "encrypt", "--overwrite", "--output-dir", objects, plain)
			rig.run(b, "decrypt", "decrypt", "--output-dir", filepath.Join(dir, "back"), objects)
			e2e.NewEpoch(b, rig.cluster, "default")
			rig.run(b, "rotate", "rotate", objects)
			e2e.OrFatal(b, os.RemoveAll(dir))
		}
		slices.Reverse(order)
	}

	b.ReportMetric(0, "ns/op")
	for command, seconds := range ours.seconds {
		var gains []float64
		for round, s := range seconds {
			gains = append(gains, previous.seconds[command][round]/s)
		}
		b.Logf("%s, CPU seconds: %.2f, previously %.2f", command, seconds, previous.seconds[command])
		b.ReportMetric(stats.Median(seconds), command+"-cpu-s")
		b.ReportMetric(stats.Median(gains), command+"-gain")
	}
}

func smallFiles(b *testing.B, count, size int) (dir string) {
	dir = b.TempDir()
	random, data := rand.NewChaCha8([32]byte{}), make([]byte, size)
	for i := range count {
		_, _ = random.Read(data) // never fails
		e2e.OrFatal(b, os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), data, 0o600))
	}
	return dir
}

// A treeRig is the client and the nodes of one release.
type treeRig struct {
	programs string
	env      []string
	cluster  *devcluster.Cluster
	seconds  map[string][]float64 // by label, for each round
}

func startTreeRig(b *testing.B, programs string) *treeRig {
	cluster := e2e.StartDev(b, devcluster.Options{Nodes: 4, Threshold: 2, Program: filepath.Join(programs, "tae-node")}, "default")
	env := []string{"TAE_CONFIG=" + cluster.ClientConfig()}
	return &treeRig{programs: programs, env: env, cluster: cluster, seconds: map[string][]float64{}}
}

func (r *treeRig) run(b *testing.B, label string, args ...string) {
	cmd := exec.CommandContext(b.Context(), filepath.Join(r.programs, "tae-client"), args...)
	cmd.Env = append(os.Environ(), r.env...)
	before := r.nodesCPU(b)
	e2e.OrFatal(b, cmd.Run())

	used := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime() + r.nodesCPU(b) - before
	r.seconds[label] = append(r.seconds[label], used.Seconds())
}

func (r *treeRig) nodesCPU(b *testing.B) (total time.Duration) {
	for _, dir := range r.cluster.NodeDirs() {
		total += e2e.CPUTime(b, dir)
	}
	return total
}
