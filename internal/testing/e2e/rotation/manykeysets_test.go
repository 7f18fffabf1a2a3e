package rotation

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
)

// BenchmarkIdleNode measures the CPU time of 2-of-3 nodes with 1,000 keysets and 100 connected
// clients, each of which has used ten keysets. An iteration takes a minute, the longest period
// of a node's tasks. All have an operations port; that of n1 is scraped and probed every 15 s.
func BenchmarkIdleNode(b *testing.B) {
	const keysets, clients = 1000, 100
	o := devcluster.Options{Dir: b.TempDir(), Nodes: 3, Threshold: 2, Program: filepath.Join(e2e.Bin, "tae-node")}
	policy := config.Policy{Version: 1, Clients: map[string]map[string]config.PolicyRights{}}
	for i := range clients {
		o.Guests = append(o.Guests, fmt.Sprint("app", i))
		policy.Clients[o.Guests[i]] = map[string]config.PolicyRights{config.AnyKeyset: {Encrypt: true}}
	}
	c, err := devcluster.Start(b.Context(), o)
	e2e.OrFatal(b, err)
	defer c.Stop()
	e2e.CreateManyKeysets(b, c, keysets, o.Threshold)
	var ops [3]string
	dirs := c.NodeDirs()
	creation := e2e.CPUTime(b, dirs[0])
	for i, dir := range dirs {
		e2e.OrFatal(b, policy.Save(filepath.Join(dir, "policy.yaml")))
		ops[i], err = e2e.EnableOps(b, c, i+1)
		e2e.OrFatal(b, err)
		e2e.AwaitKeysetCount(b, dirs, keysets)
	}
	for i, name := range o.Guests {
		cl, err := client.Open(b.Context(), client.WithConfigFile(c.GuestConfig(name)))
		e2e.OrFatal(b, err)
		defer cl.Close()
		for k := i; k < keysets; k += clients {
			_, err := cl.Keyset(fmt.Sprint("k", k)).Encrypt(b.Context(), nil, nil)
			e2e.OrFatal(b, err)
		}
	}
	scraped, quiet := e2e.CPUTime(b, dirs[0]), e2e.CPUTime(b, dirs[1])
	for b.Loop() {
		for range 4 {
			next := time.After(15 * time.Second)
			for _, path := range []string{"/metrics", "/readyz"} {
				response, err := http.Get("http://" + ops[0] + path)
				e2e.OrFatal(b, err)
				_, err = io.Copy(io.Discard, response.Body)
				if response.Body.Close(); err != nil || response.StatusCode != http.StatusOK && response.StatusCode != http.StatusServiceUnavailable {
					b.Fatal(path, response.Status, err)
				}
			}
			<-next
		}
	}
	b.ReportMetric(100*float64(e2e.CPUTime(b, dirs[0])-scraped)/float64(b.Elapsed()), "%core-scraped")
	b.ReportMetric(100*float64(e2e.CPUTime(b, dirs[1])-quiet)/float64(b.Elapsed()), "%core")
	b.ReportMetric(creation.Seconds(), "cpu-s-to-create")
}

// BenchmarkBackups rotates 500 and 1,000 keysets in 2-of-3 clusters in which only n2 has a backup
// directory. It compares n2 with n3, which does the same work otherwise, in the same run.
func BenchmarkBackups(b *testing.B) {
	for _, keysets := range []int{500, 1000} {
		b.Run(fmt.Sprint(keysets), func(b *testing.B) {
			c, err := devcluster.Start(b.Context(), devcluster.Options{Dir: b.TempDir(), Nodes: 3, Threshold: 2, Backups: true, Program: filepath.Join(e2e.Bin, "tae-node")})
			e2e.OrFatal(b, err)
			defer c.Stop()
			dirs := c.NodeDirs()
			for _, i := range []int{1, 3} {
				c.StopNode(i)
				file := filepath.Join(dirs[i-1], "node.yaml")
				cfg, err := config.LoadNode(file, nil)
				e2e.OrFatal(b, err)
				cfg.Backup = config.Backup{}
				e2e.OrFatal(b, errors.Join(cfg.Save(file), c.StartNode(i), c.AwaitNode(b.Context(), i)))
			}
			e2e.CreateManyKeysets(b, c, keysets, 2)
			for b.Loop() {
				with, without, written := e2e.CPUTime(b, dirs[1]), e2e.CPUTime(b, dirs[2]), modifiedBytes(b, c.BackupDir(2), time.Now())
				rotate := exec.CommandContext(b.Context(), filepath.Join(e2e.Bin, "tae-node"), "keyset", "rotate", "--all", "--dir", dirs[0])
				e2e.OrFatal(b, rotate.Run())
				_, err := admin.CheckBackup(b.Context(), dirs[1])
				e2e.OrFatal(b, err)
				b.ReportMetric(float64(e2e.CPUTime(b, dirs[1])-with)/float64(e2e.CPUTime(b, dirs[2])-without), "cpu-with/without")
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
