//go:build integration && unix

package console

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tae/tae/internal/base/shellwords"
	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/inputs"
	"github.com/tae/tae/internal/testing/workspace"
	"github.com/tae/tae/protocol"
)

// installNode puts tae-node and tae-client on PATH, where copied commands look for them. It builds the programs
// unless TEST_TAE_NODE has the path of the first.
func installNode(t testing.TB) string {
	inputs.Declare(t)
	program := os.Getenv("TEST_TAE_NODE")
	if program == "" {
		program = filepath.Join(t.TempDir(), "tae-node")
		if err := workspace.Build(filepath.Dir(program), nil, "tae-node", "tae-client"); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", filepath.Dir(program)+":"+os.Getenv("PATH"))
	return program
}

func shell(t testing.TB, command string) {
	t.Helper()
	if out, err := exec.Command("sh", "-c", command).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
}

func eventually(t testing.TB, check func() error) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); check() != nil; time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			must(t, check())
		}
	}
}

type cluster struct{ *devcluster.Cluster }

func startCluster(t testing.TB, nodes int) cluster {
	c, err := devcluster.Start(t.Context(), devcluster.Options{Dir: filepath.Join(t.TempDir(), "a b"), Nodes: nodes, Threshold: 2, Backups: true,
		Program: installNode(t), Guests: []string{"billing", "support"}})
	must(t, err)
	t.Cleanup(c.Stop)
	return cluster{c}
}

func (c cluster) run(t testing.TB, node int, args string) {
	t.Helper()
	shell(t, "tae-node "+args+" --dir "+shellwords.Join(c.NodeDirs()[node-1]))
}

// freeze makes a node hang with its connections open.
func (c cluster) freeze(t *testing.T, node int) (thaw func()) {
	text, err := os.ReadFile(filepath.Join(c.NodeDirs()[node-1], "pid"))
	must(t, err)
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	must(t, err)
	must(t, syscall.Kill(pid, syscall.SIGSTOP))
	return func() { must(t, syscall.Kill(pid, syscall.SIGCONT)) }
}

// awaitEpochs approves every proposal until each node serves this many epochs.
func (c cluster) awaitEpochs(t testing.TB, epochs int) {
	eventually(t, func() error {
		missing := epochs * len(c.NodeDirs())
		for _, dir := range c.NodeDirs() {
			s, err := admin.Status(t.Context(), dir)
			must(t, err)
			for _, k := range s.Keysets {
				if k.Serving {
					missing--
				} else if admin.Pending(k) {
					_, _ = admin.AcceptKeyset(t.Context(), dir, k.Name, "", false) // repeated on failure
				}
			}
		}
		if missing > 0 {
			return fmt.Errorf("%d epochs are not served", missing)
		}
		return nil
	})
}

// startConsole runs tae-node until it prints a URL.
func startConsole(t *testing.T, args ...string) (address string, stop func()) {
	cmd := exec.Command("tae-node", args...)
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	stop = func() {
		if cmd.Process.Signal(syscall.SIGTERM) == nil {
			must(t, cmd.Wait())
		}
	}
	t.Cleanup(stop)
	for lines := bufio.NewScanner(out); !strings.HasPrefix(address, "http://127.0.0.1:"); address = lines.Text() {
		if !lines.Scan() {
			t.Fatal("no URL was printed")
		}
	}
	return address, stop
}

// BenchmarkPages compares pages with `keyset list --json` at 1,000 keysets, or 50 with -short.
// A cold page, the first after a pause, waits for the node and its peers.
func BenchmarkPages(b *testing.B) {
	c, keysets := startCluster(b, 3), 1000
	if testing.Short() {
		keysets = 50
	}
	dir := c.NodeDirs()[0]
	for i := 1; i <= keysets; i++ {
		_, err := admin.CreateKeyset(b.Context(), dir, admin.NewKeyset{Name: fmt.Sprint("k", i), Suite: protocol.SuiteTAE1,
			Threshold: 2, Modes: []string{"sealed", "layered"}, Layers: protocol.MaxLayers})
		must(b, err)
		if i%25 == 0 {
			c.awaitEpochs(b, i)
		}
	}
	s, err := Listen("127.0.0.1:0", dir, "")
	must(b, err)
	defer s.listener.Close()
	get := pages(s)
	if strings.Contains(get(b, "", "writes tolerate"), "not served") {
		b.Fatal("the cluster is shown as degraded")
	}
	for name, path := range map[string]string{"overview": "", "keyset": "keyset?name=k1", "clients": "clients", "audit": "audit"} {
		b.Run(name, func(b *testing.B) {
			var list, cold, warm time.Duration
			timed := func(sum *time.Duration, f func()) {
				start := time.Now()
				f()
				*sum += time.Since(start)
			}
			for b.Loop() {
				timed(&list, func() { must(b, exec.Command("tae-node", "keyset", "list", "--json", "--dir", dir).Run()) })
				s.source.latest = snapshot{}
				timed(&cold, func() { get(b, path) })
				timed(&warm, func() { get(b, path) })
			}
			b.ReportMetric(float64(cold)/float64(list), "cold/list")
			b.ReportMetric(float64(warm)/float64(list), "warm/list")
		})
	}
}
