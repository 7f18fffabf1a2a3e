//go:build system && unix

package commands

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/e2e"
)

// BenchmarkFilesAgainstPrevious times the commands on a layered file of 256 MiB in $TMPDIR, with the present program and
// that of an earlier release. They take turns in going first. Each metric is the median of how many times as fast
// the present program is. Run it with -benchtime 15x.
func BenchmarkFilesAgainstPrevious(b *testing.B) {
	old := os.Getenv(e2e.PreviousVar)
	if old == "" {
		b.Skip("needs the programs of an earlier commit in " + e2e.PreviousVar)
	}
	nodes, plaintext := e2e.NewRecommendedCluster(b), filepath.Join(b.TempDir(), "plaintext")
	f, err := os.Create(plaintext)
	e2e.OrFatal(b, err)
	_, err = io.Copy(f, e2e.NewSource(256<<20))
	e2e.OrFatal(b, err)
	e2e.OrFatal(b, f.Close())

	programs := [2]struct{ bin, dir string }{{e2e.Bin, b.TempDir()}, {old, b.TempDir()}}
	ratios, round := map[string][]float64{}, 0
	compare := func(args ...string) {
		var elapsed, cpu [2]time.Duration
		for turn := range programs {
			i := (turn + round) % len(programs)
			cmd := exec.Command(filepath.Join(programs[i].bin, "tae-client"), append(args, "--config", nodes.ClientConfig())...)
			cmd.Dir = programs[i].dir
			began := time.Now()
			if out, err := cmd.CombinedOutput(); err != nil {
				b.Fatalf("%q: %v\n%s", cmd.Args, err, out)
			}
			elapsed[i] = time.Since(began)
			cpu[i] = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
		}
		ratios[args[0]] = append(ratios[args[0]], elapsed[1].Seconds()/elapsed[0].Seconds())
		ratios[args[0]+"-cpu"] = append(ratios[args[0]+"-cpu"], cpu[1].Seconds()/cpu[0].Seconds())
	}

	for ; b.Loop(); round++ {
		compare("encrypt", "-o", "object", plaintext)
		compare("decrypt", "-o", "decrypted", "object")
		e2e.NewEpoch(b, nodes, "default")
		compare("rotate", "object")
		for _, p := range programs {
			e2e.OrFatal(b, os.Remove(filepath.Join(p.dir, "object")))
			e2e.OrFatal(b, os.Remove(filepath.Join(p.dir, "decrypted")))
		}
	}
	b.ReportMetric(0, "ns/op")
	for name, list := range ratios {
		slices.Sort(list)
		b.ReportMetric(list[len(list)/2], fmt.Sprint(name, "-x-previous"))
		b.Logf("%s: %.2f to %.2f", name, list[0], list[len(list)-1])
	}
}
