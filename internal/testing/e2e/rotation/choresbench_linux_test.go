package rotation

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
)

var (
	choreKeysets  = flag.String("chore-keysets", "200,2000", "BenchmarkChores: the numbers of keysets")
	choreSuite    = flag.String("chore-suite", "tae1", "BenchmarkChores: their suite")
	choreIdle     = flag.Duration("chore-idle", time.Minute, "BenchmarkChores: how long it measures idle nodes")
	chorePrevious = flag.Int("chore-previous", 0, "BenchmarkChores: how many of the four nodes, from n2 on, run the programs in "+e2e.PreviousVar)
)

// BenchmarkChores takes a cluster of 2 of 4 with backups through the chores that concern all tenants.
// For each it reports the duration, and the CPU time and the bytes that all nodes together spend on a
// keyset. Run it with -benchtime 1x, and with -v to see each result at once.
func BenchmarkChores(b *testing.B) {
	for size := range strings.SplitSeq(*choreKeysets, ",") {
		keysets, err := strconv.Atoi(size)
		e2e.OrFatal(b, err)
		b.Run("keysets="+size, func(b *testing.B) {
			c := newChores(b, keysets)
			c.measure("signup", c.signUp)
			c.measure("epoch", func() {
				c.operate("keyset rotate --all --timeout 24h", 1)
				c.awaitAll(2, keystate.Active)
			})
			c.measureIdle()
			c.measure("pass", func() {
				e2e.OrFatal(b, c.run(b.Context(), c.programs(1), "tae-client rotate --stores stores.yaml --config "+c.ClientConfig()))
			})
			c.measure("destroy", func() {
				c.operate("keyset destroy tenant-* --epoch 1 --after 10s", c.live...)
				c.awaitAll(1, keystate.Destroyed)
			})
			c.exchangeNode()
			c.measure("replace", func() {
				c.operate("cluster replace n4 n5.pub --from n1 --leavers-are-gone --timeout 24h", c.live...)
				if *choreSuite != "tae1" { // whose new node proposes the next epochs itself
					c.operate("keyset accept --all --exposed-to n4 --from n5 --timeout 24h", c.live...)
				}
				c.awaitAll(3, keystate.Active)
			})
			c.stop(1)
			c.measure("start", func() {
				e2e.OrFatal(b, c.StartNode(1))
				c.await(1, 3, keystate.Active)
			})
			c.stop(1)
			e2e.OrFatal(b, os.RemoveAll(filepath.Join(c.dir, "n1", "keysets")))
			c.measure("repair", func() {
				e2e.OrFatal(b, errors.Join(c.StartNode(1), c.AwaitNode(b.Context(), 1)))
				c.operate("keyset repair --all --timeout 24h", 1)
			})
			c.stop(2)
			c.stop(3)
			c.decryptAll() // with the repaired node and the new one
			b.ReportMetric(float64(c.peakKiB)/1024, "peak-MiB")
			b.ReportMetric(diskMiB(b, filepath.Join(c.dir, "n2")), "node-disk-MiB")
			b.ReportMetric(diskMiB(b, c.BackupDir(2)), "backup-disk-MiB")
			b.ReportMetric(0, "ns/op")
		})
	}
}

type chores struct {
	*devcluster.Cluster
	b       *testing.B
	dir     string
	keysets int
	live    []int // the nodes in service
	peakKiB int64 // of any node
}

func newChores(b *testing.B, keysets int) *chores {
	c := &chores{b: b, dir: b.TempDir(), keysets: keysets, live: []int{1, 2, 3, 4}}
	var err error
	c.Cluster, err = devcluster.Start(b.Context(), devcluster.Options{Dir: c.dir, Nodes: 4, Threshold: 2, Backups: true, Program: filepath.Join(e2e.Bin, "tae-node")})
	e2e.OrFatal(b, err)
	b.Cleanup(c.Stop)
	for _, i := range c.live {
		file := filepath.Join(c.nodeDir(i), "policy.yaml")
		policy, err := os.ReadFile(file)
		e2e.OrFatal(b, err)
		policy = fmt.Appendf(policy, "keysets:\n  tenant-*: {suite: %s, threshold: 2, modes: [sealed], max: %d, per_day: %[2]d}\n", *choreSuite, keysets)
		e2e.OrFatal(b, os.WriteFile(file, policy, 0o600))
		c.operate("client grant dev tenant-*=create,encrypt,decrypt,rotate", i)
		c.SetProgram(i, filepath.Join(c.programs(i), "tae-node"))
		_, err = e2e.EnableOps(b, c.Cluster, i) // only then do nodes watch each other
		e2e.OrFatal(b, err)
	}
	e2e.OrFatal(b, os.Mkdir(filepath.Join(c.dir, "files"), 0o700))
	inventory := "version: 1\nkeyset: tenant-*\nstores:\n  - {name: files, path: files, writers: [dev]}\n"
	e2e.OrFatal(b, os.WriteFile(filepath.Join(c.dir, "stores.yaml"), []byte(inventory), 0o600))
	return c
}

func (c *chores) nodeDir(i int) string { return filepath.Join(c.dir, fmt.Sprint("n", i)) }

// programs returns the directory of those that a node and its operator use.
func (c *chores) programs(i int) string {
	if i >= 2 && i < 2+*chorePrevious {
		return os.Getenv(e2e.PreviousVar)
	}
	return e2e.Bin
}

func (c *chores) run(ctx context.Context, programs, line string) error {
	words := strings.Fields(line)
	cmd := exec.CommandContext(ctx, filepath.Join(programs, words[0]), words[1:]...)
	cmd.Dir = c.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", line, err, out[max(0, len(out)-2000):])
	}
	return nil
}

// operate runs a command of tae-node on some nodes at once.
func (c *chores) operate(line string, nodes ...int) {
	group, ctx := errgroup.WithContext(c.b.Context()) // the others would wait for one that has failed
	for _, i := range nodes {
		group.Go(func() error { return c.run(ctx, c.programs(i), fmt.Sprintf("tae-node %s --dir n%d", line, i)) })
	}
	e2e.OrFatal(c.b, group.Wait())
}

// eachTenant calls f for all of them, eight at a time.
func (c *chores) eachTenant(f func(app *client.Client, name, file string) error) {
	app, err := client.Open(c.b.Context(), client.WithConfigFile(c.ClientConfig()))
	e2e.OrFatal(c.b, err)
	defer app.Close()
	var group errgroup.Group
	group.SetLimit(8)
	for i := range c.keysets {
		name := fmt.Sprintf("tenant-%05d", i)
		group.Go(func() (err error) {
			for range 5 { // a busy machine must not end a run of hours
				if err = f(app, name, filepath.Join(c.dir, "files", name+".tae")); !errors.Is(err, client.ErrQuorum) {
					break
				}
				c.b.Log("repeated:", err)
			}
			return err
		})
	}
	e2e.OrFatal(c.b, group.Wait())
}

func (c *chores) signUp() {
	c.eachTenant(func(app *client.Client, name, file string) error {
		k, err := app.CreateKeyset(c.b.Context(), name)
		if err != nil {
			return err
		}
		object, err := k.Encrypt(c.b.Context(), []byte(name), nil)
		return errors.Join(err, os.WriteFile(file, object, 0o600))
	})
}

func (c *chores) decryptAll() {
	c.eachTenant(func(app *client.Client, name, file string) error {
		object, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		value, err := app.Keyset(name).Decrypt(c.b.Context(), object, nil)
		if err == nil && string(value) != name {
			return fmt.Errorf("the value of %s is %q", name, value)
		}
		return err
	})
}

// exchangeNode stops n4, and starts n5 with the settings of the others.
func (c *chores) exchangeNode() {
	c.stop(4)
	ports, release, err := devcluster.FreePorts(1)
	e2e.OrFatal(c.b, err)
	defer release()
	c.operate(fmt.Sprintf("init --cluster dev --name n5 --addr 127.0.0.1:%d --new-passphrase-file n5/passphrase", ports[0]), 5)
	c.operate("cluster join cluster.yaml n5.pub --policy n1/policy.yaml", 5)
	others, err := config.LoadNode(filepath.Join(c.nodeDir(1), "node.yaml"), nil)
	e2e.OrFatal(c.b, err)
	file := filepath.Join(c.nodeDir(5), "node.yaml")
	cfg, err := config.LoadNode(file, nil)
	e2e.OrFatal(c.b, err)
	cfg.AutoAccept, cfg.MinEpochAge = others.AutoAccept, others.MinEpochAge
	cfg.Backup = config.Backup{Dir: c.BackupDir(5), Recipients: others.Backup.Recipients}
	e2e.OrFatal(c.b, errors.Join(cfg.Save(file), c.StartSpare(c.b.Context())))
	_, err = e2e.EnableOps(c.b, c.Cluster, 5)
	e2e.OrFatal(c.b, err)
	c.live = []int{1, 2, 3, 5}
}

// await waits until an epoch of every tenant is in a state at a node. It asks seldom, since a status
// costs the node as much as the work for several keysets.
func (c *chores) await(i int, epoch uint16, state keystate.State) {
	for best, progress := 0, time.Now(); ; time.Sleep(time.Duration(c.keysets) * 5 * time.Millisecond) {
		count := 0
		s, err := admin.Status(c.b.Context(), c.nodeDir(i))
		for j := 0; err == nil && j < len(s.Keysets); j++ {
			if k := &s.Keysets[j]; k.Epoch == epoch && k.Kind == state {
				count++
			}
		}
		switch {
		case count == c.keysets:
			return
		case count > best:
			best, progress = count, time.Now()
		case time.Since(progress) > 5*time.Minute+time.Duration(c.keysets)*200*time.Millisecond:
			c.b.Fatalf("n%d: epoch %d is %v in %d of %d keysets: %v", i, epoch, state, count, c.keysets, err)
		}
	}
}

func (c *chores) awaitAll(epoch uint16, state keystate.State) {
	for _, i := range c.live {
		c.await(i, epoch, state)
	}
}

// stop ends a node, whose usage counts from zero when it runs again.
func (c *chores) stop(i int) {
	c.StopNode(i)
	e2e.OrFatal(c.b, os.RemoveAll(filepath.Join(c.nodeDir(i), "pid")))
}

// usage returns the CPU time and the bytes that the running nodes have spent together.
func (c *chores) usage() (cpu time.Duration, written int64) {
	for _, i := range c.live {
		text, err := os.ReadFile(filepath.Join(c.nodeDir(i), "pid"))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
		e2e.OrFatal(c.b, err)
		counters, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
		e2e.OrFatal(c.b, err)
		_, rest, _ := strings.Cut(string(counters), "\nwrite_bytes:")
		var bytes int64
		_, err = fmt.Sscan(rest, &bytes)
		e2e.OrFatal(c.b, err)
		cpu, written = cpu+e2e.CPUTime(c.b, c.nodeDir(i)), written+bytes
		c.peakKiB = max(c.peakKiB, e2e.PeakMemory(pid))
	}
	return cpu, written
}

func (c *chores) measure(name string, chore func()) {
	cpuBefore, writtenBefore := c.usage()
	begun := time.Now()
	chore()
	took := time.Since(begun)
	time.Sleep(8 * time.Second) // for the writes that the nodes put off
	cpu, written := c.usage()
	millis := (cpu - cpuBefore).Seconds() * 1000 / float64(c.keysets)
	kib := float64(written-writtenBefore) / 1024 / float64(c.keysets)
	c.b.Logf("%s: %.0f s; for each keyset %.1f ms and %.0f KiB", name, took.Seconds(), millis, kib)
	c.b.ReportMetric(took.Seconds(), name+"-s")
	c.b.ReportMetric(millis, name+"-cpu-ms/keyset")
	c.b.ReportMetric(kib, name+"-KiB/keyset")
}

func (c *chores) measureIdle() {
	before, _ := c.usage()
	time.Sleep(*choreIdle)
	after, _ := c.usage()
	percent := 100 * float64(after-before) / float64(*choreIdle) / float64(len(c.live))
	c.b.Logf("idle: %.2f%% of a core for each node", percent)
	c.b.ReportMetric(percent, "idle-%core/node")
}

// diskMiB returns the space that the files of a directory occupy.
func diskMiB(b *testing.B, dir string) (mib float64) {
	e2e.OrFatal(b, filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			mib += float64(info.Sys().(*syscall.Stat_t).Blocks) * 512 / (1 << 20)
		}
		return err
	}))
	return mib
}
