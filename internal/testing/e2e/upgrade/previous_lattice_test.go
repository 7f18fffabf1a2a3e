//go:build system

package upgrade

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/testing/e2e"
)

// A latticeSite is a development cluster whose keyset "orders" offers mode lattice.
type latticeSite struct {
	t   testing.TB
	c   *devcluster.Cluster
	dir string
}

func startLatticeSite(t testing.TB, programs string, nodes int) *latticeSite {
	s := &latticeSite{t: t, dir: t.TempDir()}
	s.c = e2e.StartDev(t, devcluster.Options{Dir: filepath.Join(s.dir, "c"), Nodes: nodes, Threshold: 2, Program: filepath.Join(programs, "tae-node")})
	s.run(programs, "tae-node keyset create orders --threshold 2 --modes sealed,lattice --dir c/n1")
	e2e.AddKeyset(t, s.c, "orders")
	return s
}

// run returns all that a command prints. It must succeed.
func (s *latticeSite) run(programs, line string) string {
	s.t.Helper()
	words := strings.Fields(line)
	cmd := exec.CommandContext(s.t.Context(), filepath.Join(programs, words[0]), words[1:]...)
	cmd.Env = append(os.Environ(), "TAE_CONFIG="+s.c.ClientConfig())
	cmd.Dir = s.dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

// An upgrade and a roll-back in the guide's order: nodes before clients, and back in reverse. The release's client
// reads at every step, also while a node is down. So does today's, against the guide, whenever 2t-1 nodes run.
func TestPreviousVersionLattice(t *testing.T) {
	old := os.Getenv(e2e.PreviousVar)
	for _, nodes := range []int{4, 3} {
		t.Run(fmt.Sprint("2 of ", nodes), func(t *testing.T) { upgradeLattice(t, old, nodes) })
	}
}

func upgradeLattice(t *testing.T, old string, nodes int) {
	const text, warning, lack = "the text of an order", "can measure the noise", "the protection of lattice reads"
	s := startLatticeSite(t, old, nodes)
	p := &previous{t: t, c: s.c, dir: s.dir, old: old}
	e2e.OrFatal(t, os.WriteFile(filepath.Join(s.dir, "plain"), []byte(text), 0o600))

	var objects []string
	write := func(programs, name string) {
		s.run(programs, "tae-client encrypt --keyset orders --mode lattice plain -o "+name)
		objects = append(objects, name)
	}
	read := func(programs string) (warned bool) {
		t.Helper()
		for _, name := range objects {
			out := s.run(programs, "tae-client decrypt --keyset orders "+name)
			if !strings.Contains(out, text) {
				t.Fatalf("the %s client decrypts %s to: %s", p.name(programs), name, out)
			}
			warned = strings.Contains(out, warning)
		}
		return warned
	}
	replaceNodes := func(programs string) {
		for i := 1; i <= nodes; i++ {
			s.c.StopNode(i)
			read(old)
			if nodes > 3 {
				read(e2e.Bin)
			}

			s.c.SetProgram(i, filepath.Join(programs, "tae-node"))
			p.start(t.Context(), i)
			read(old)
			read(e2e.Bin)
		}
	}

	write(old, "old.tae")
	lacking := strings.Count(s.run(e2e.Bin, "tae-client status"), lack)
	if warned := read(e2e.Bin); warned != (lacking > 0) {
		t.Errorf("status names %d nodes without seeds, but the reader warns: %t", lacking, warned)
	}

	replaceNodes(e2e.Bin)
	write(e2e.Bin, "new.tae")
	if status := s.run(e2e.Bin, "tae-client status"); read(e2e.Bin) || strings.Contains(status, lack) {
		t.Errorf("after the upgrade, the reader warns, or status does:\n%s", status)
	}

	replaceNodes(old)
}

// BenchmarkLatticeAgainstPrevious decrypts a directory of lattice objects of 30 kB at 2 of 4, with the present
// programs and with those of an earlier release, in turns. x-previous is how many times as fast the present ones are,
// and node-cpu-of-previous the part of the release's CPU time that their nodes take. Run it with -benchtime 10x;
// the objects' budget allows 80x.
func BenchmarkLatticeAgainstPrevious(b *testing.B) {
	const objects = 500
	old := os.Getenv(e2e.PreviousVar)

	type side struct {
		*latticeSite
		programs     string
		elapsed, cpu time.Duration
	}
	sides := []*side{{programs: e2e.Bin}, {programs: old}}
	for _, s := range sides {
		s.latticeSite = startLatticeSite(b, s.programs, 4)
		e2e.OrFatal(b, os.Mkdir(filepath.Join(s.dir, "plain"), 0o700))
		for i := range objects {
			e2e.OrFatal(b, os.WriteFile(filepath.Join(s.dir, "plain", fmt.Sprint(i)), make([]byte, 30_000), 0o600))
		}
		s.run(s.programs, "tae-client encrypt --keyset orders --mode lattice --output-dir objects plain")
	}
	nodeCPU := func(s *side) (sum time.Duration) {
		for _, dir := range s.c.NodeDirs() {
			sum += e2e.CPUTime(b, dir)
		}
		return sum
	}

	for b.Loop() {
		for _, s := range sides {
			e2e.OrFatal(b, os.RemoveAll(filepath.Join(s.dir, "out")))
			cpu, begun := nodeCPU(s), time.Now()
			s.run(s.programs, "tae-client decrypt --keyset orders --output-dir out objects")
			s.elapsed += time.Since(begun)
			s.cpu += nodeCPU(s) - cpu
		}
	}

	present, previous := sides[0], sides[1]
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(b.N*objects)/present.elapsed.Seconds(), "reads/s")
	b.ReportMetric(previous.elapsed.Seconds()/present.elapsed.Seconds(), "x-previous")
	b.ReportMetric(present.cpu.Seconds()/previous.cpu.Seconds(), "node-cpu-of-previous")
}
