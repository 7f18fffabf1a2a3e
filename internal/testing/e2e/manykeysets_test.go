package e2e

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
)

func orFatal(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// createManyKeysets creates k0, k1 and so on with the default modes, in a cluster without
// keysets. It uses the admin sockets, and runs many ceremonies at once.
func createManyKeysets(t testing.TB, c *devcluster.Cluster, count, threshold int) {
	const batch = 25
	dirs := c.NodeDirs()
	for made := 0; made < count; {
		for end := min(made+batch, count); made < end; made++ {
			_, err := admin.CreateKeyset(t.Context(), dirs[0], admin.NewKeyset{Name: fmt.Sprint("k", made), Suite: protocol.SuiteTAE1,
				Threshold: threshold, Modes: []string{"sealed", "layered"}, Layers: protocol.MaxLayers})
			orFatal(t, err)
		}
		awaitKeysetCount(t, dirs, made)
	}
}

func awaitKeysetCount(t testing.TB, dirs []string, count int) {
	for deadline := time.Now().Add(time.Minute); acceptPending(t, dirs) < count*len(dirs); time.Sleep(250 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %d keysets", count)
		}
	}
}

func acceptPending(t testing.TB, dirs []string) (served int) {
	for _, dir := range dirs {
		s, err := admin.Status(t.Context(), dir)
		orFatal(t, err)
		for _, k := range s.Keysets {
			if k.Serving {
				served++
			} else if admin.Pending(k) {
				_, err := admin.AcceptKeyset(t.Context(), dir, k.Name, "", false)
				orFatal(t, err)
			}
		}
	}
	return served
}

func cpuTime(t testing.TB, nodeDir string) time.Duration {
	pid, err := os.ReadFile(filepath.Join(nodeDir, "pid"))
	orFatal(t, err)
	stat, err := os.ReadFile("/proc/" + strings.TrimSpace(string(pid)) + "/stat")
	orFatal(t, err)
	var user, system time.Duration // in ticks of 10 ms
	_, err = fmt.Sscan(strings.Join(strings.Fields(string(stat))[13:], " "), &user, &system)
	orFatal(t, err)
	return (user + system) * 10 * time.Millisecond
}

// BenchmarkIdleNode measures the CPU time of 2-of-3 nodes with 1,000 keysets and 100 connected
// clients, each of which has used ten keysets. An iteration takes a minute, the longest period
// of a node's tasks. All have an operations port; that of n1 is scraped and probed every 15 s.
func BenchmarkIdleNode(b *testing.B) {
	const keysets, clients = 1000, 100
	o := devcluster.Options{Dir: b.TempDir(), Nodes: 3, Threshold: 2, Program: filepath.Join(bin, "tae-node")}
	policy := config.Policy{Version: 1, Clients: map[string]map[string]config.PolicyRights{}}
	for i := range clients {
		o.Guests = append(o.Guests, fmt.Sprint("app", i))
		policy.Clients[o.Guests[i]] = map[string]config.PolicyRights{config.AnyKeyset: {Encrypt: true}}
	}
	c, err := devcluster.Start(b.Context(), o)
	orFatal(b, err)
	defer c.Stop()
	createManyKeysets(b, c, keysets, o.Threshold)
	var ops [3]string
	dirs := c.NodeDirs()
	creation := cpuTime(b, dirs[0])
	for i, dir := range dirs {
		orFatal(b, policy.Save(filepath.Join(dir, "policy.yaml")))
		ops[i], err = enableOps(b, c, i+1)
		orFatal(b, err)
		awaitKeysetCount(b, dirs, keysets)
	}
	for i, name := range o.Guests {
		cl, err := client.Open(b.Context(), client.WithConfigFile(c.GuestConfig(name)))
		orFatal(b, err)
		defer cl.Close()
		for k := i; k < keysets; k += clients {
			_, err := cl.Keyset(fmt.Sprint("k", k)).Encrypt(b.Context(), nil, nil)
			orFatal(b, err)
		}
	}
	scraped, quiet := cpuTime(b, dirs[0]), cpuTime(b, dirs[1])
	for b.Loop() {
		for range 4 {
			next := time.After(15 * time.Second)
			for _, path := range []string{"/metrics", "/readyz"} {
				response, err := http.Get("http://" + ops[0] + path)
				orFatal(b, err)
				_, err = io.Copy(io.Discard, response.Body)
				if response.Body.Close(); err != nil || response.StatusCode != http.StatusOK && response.StatusCode != http.StatusServiceUnavailable {
					b.Fatal(path, response.Status, err)
				}
			}
			<-next
		}
	}
	b.ReportMetric(100*float64(cpuTime(b, dirs[0])-scraped)/float64(b.Elapsed()), "%core-scraped")
	b.ReportMetric(100*float64(cpuTime(b, dirs[1])-quiet)/float64(b.Elapsed()), "%core")
	b.ReportMetric(creation.Seconds(), "cpu-s-to-create")
}

// BenchmarkBackups rotates 500 and 1,000 keysets in 2-of-3 clusters in which only n2 has a backup
// directory. It compares n2 with n3, which does the same work otherwise, in the same run.
func BenchmarkBackups(b *testing.B) {
	for _, keysets := range []int{500, 1000} {
		b.Run(fmt.Sprint(keysets), func(b *testing.B) {
			c, err := devcluster.Start(b.Context(), devcluster.Options{Dir: b.TempDir(), Nodes: 3, Threshold: 2, Backups: true, Program: filepath.Join(bin, "tae-node")})
			orFatal(b, err)
			defer c.Stop()
			dirs := c.NodeDirs()
			for _, i := range []int{1, 3} {
				c.StopNode(i)
				file := filepath.Join(dirs[i-1], "node.yaml")
				cfg, err := config.LoadNode(file, nil)
				orFatal(b, err)
				cfg.Backup = config.Backup{}
				orFatal(b, errors.Join(cfg.Save(file), c.StartNode(i), c.AwaitNode(b.Context(), i)))
			}
			createManyKeysets(b, c, keysets, 2)
			for b.Loop() {
				with, without, written := cpuTime(b, dirs[1]), cpuTime(b, dirs[2]), modifiedBytes(b, c.BackupDir(2), time.Now())
				rotate := exec.CommandContext(b.Context(), filepath.Join(bin, "tae-node"), "keyset", "rotate", "--all", "--dir", dirs[0])
				orFatal(b, rotate.Run())
				_, err := admin.CheckBackup(b.Context(), dirs[1])
				orFatal(b, err)
				b.ReportMetric(float64(cpuTime(b, dirs[1])-with)/float64(cpuTime(b, dirs[2])-without), "cpu-with/without")
				b.ReportMetric(float64(written())/float64(keysets), "backup-bytes/keyset")
			}
		})
	}
}

// modifiedBytes returns a function that adds up the versions of a directory's files written after
// since. It looks every second, and so sees each version of the node file, the only one that grows.
func modifiedBytes(t testing.TB, dir string, since time.Time) func() int64 {
	sizes, stop, done := map[string]int64{}, make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for stopped := false; !stopped; {
			select {
			case <-stop:
				stopped = true
			case <-time.After(time.Second):
			}
			entries, err := os.ReadDir(dir)
			if err != nil {
				t.Error(err)
			}
			for _, entry := range entries {
				if info, err := entry.Info(); err == nil && info.ModTime().After(since) && filepath.Ext(entry.Name()) == ".age" {
					sizes[entry.Name()+info.ModTime().String()] = info.Size()
				}
			}
		}
	}()
	return func() (total int64) {
		close(stop)
		<-done
		for _, size := range sizes {
			total += size
		}
		return total
	}
}
