//go:build system

package rotation

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/e2e"
)

// BenchmarkRepair compares repair with decrypt -o of its result, in turn, for 256 MiB in parts of
// 10 MiB whose first was rotated once, or as often as a keyset allows. Run it with -benchtime 4x.
func BenchmarkRepair(b *testing.B) {
	const size = 256 << 20
	for _, rotations := range []int{1, 62} {
		b.Run(fmt.Sprint("rotations=", rotations), func(b *testing.B) {
			cluster, _ := e2e.RotateCluster(b, 62)
			dir := b.TempDir()
			command := func(args ...string) *exec.Cmd {
				return exec.Command(filepath.Join(e2e.Bin, "tae-client"), append([]string{"--config", cluster.ClientConfig(), "--keyset", "files"}, args...)...)
			}
			encrypt := command("encrypt", "--mode", "layered")
			encrypt.Stdin = e2e.NewSource(size)
			object, err := encrypt.Output()
			if err != nil {
				b.Fatal(err)
			}
			parts := writeParts(b, filepath.Join(dir, "x"), object, 10<<20)
			for range rotations {
				e2e.NewEpoch(b, cluster, "files")
				runMeasured(b, command("rotate", "--complete", "*", parts[0]))
			}
			repaired, plain := filepath.Join(dir, "repaired"), filepath.Join(dir, "plain")
			var repairing, decrypting time.Duration
			var peak int64
			for b.Loop() {
				took, kib := runMeasured(b, command(append([]string{"repair", "-o", repaired}, parts...)...))
				repairing, peak = repairing+took, max(peak, kib)
				took, _ = runMeasured(b, command("decrypt", "-o", plain, repaired))
				decrypting += took
				if info, err := os.Stat(plain); err != nil || info.Size() != size {
					b.Fatal(info, err)
				}
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(repairing.Seconds()/float64(b.N), "s/repair")
			b.ReportMetric(float64(repairing)/float64(decrypting), "repair/decrypt")
			b.ReportMetric(float64(peak)/1024, "peak-MiB")
		})
	}
}

// runMeasured runs a command, and returns its duration and its peak memory in KiB.
func runMeasured(b *testing.B, cmd *exec.Cmd) (took time.Duration, kib int64) {
	start, ended := time.Now(), make(chan error)
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	go func() { ended <- cmd.Wait() }()
	for {
		select {
		case err := <-ended:
			if err != nil {
				b.Fatalf("%v: %v", cmd.Args, err)
			}
			return time.Since(start), kib
		case <-time.After(10 * time.Millisecond):
			kib = max(kib, e2e.PeakMemory(cmd.Process.Pid))
		}
	}
}
