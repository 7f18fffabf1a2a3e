//go:build system

package rotation

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tae/tae/internal/base/loopback"
	"github.com/tae/tae/internal/base/pace"
	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
)

// chores is the cluster of BenchmarkChores. It repeats what fails, since a busy machine must not end
// a run of an hour.
type chores struct {
	*devcluster.Cluster
	b         *testing.B
	bin       string // the directory of the programs
	dir       string
	keysets   int
	live      []int          // the nodes in service
	previous  [6]atomic.Bool // by node: it and its operator use the earlier programs
	epochTook time.Duration
	last      struct{ elapsed, cpu time.Duration } // of the chore that was measured last

	ended    cost         // of the nodes' processes that have ended
	commands atomic.Int64 // CPU time of the commands, in nanoseconds
	peakKiB  int64        // of any node
}

type cost struct {
	cpu     time.Duration
	written int64
}

func (a cost) plus(b cost) cost { return cost{a.cpu + b.cpu, a.written + b.written} }

func newChores(b *testing.B, keysets int) *chores { return newChoresWith(b, keysets, e2e.Bin) }

// newChoresWith is newChores with the programs in the directory bin.
func newChoresWith(b *testing.B, keysets int, bin string) *chores {
	c := &chores{b: b, bin: bin, dir: b.TempDir(), keysets: keysets, live: []int{1, 2, 3, 4}}
	var err error
	c.Cluster, err = devcluster.Start(c.patient(), devcluster.Options{Dir: c.dir, Nodes: 4, Threshold: 2, Backups: true, Program: filepath.Join(bin, "tae-node")})
	e2e.OrFatal(b, err)
	b.Cleanup(c.Stop)
	for _, i := range c.live {
		c.stop(i)
		// The quota counts aborted attempts too. Only nodes with an operations port watch each other.
		c.appendTo(i, "policy.yaml", fmt.Sprintf("keysets:\n  tenant-*: {suite: %s, threshold: 2, modes: [sealed], max: %d, per_day: %[2]d}\n", *choreSuite, 2*keysets))
		c.appendTo(i, "node.yaml", "ops: "+c.opsAddr()+"\n")
		c.start(i)
		e2e.OrFatal(b, c.command("client grant dev tenant-*=create,encrypt,decrypt,rotate", i)())
	}
	c.upgrade()
	e2e.OrFatal(b, os.Mkdir(filepath.Join(c.dir, "files"), 0o700))
	inventory := "version: 1\nkeyset: tenant-*\nstores:\n  - {name: files, path: files, writers: [dev]}\n"
	e2e.OrFatal(b, os.WriteFile(filepath.Join(c.dir, "stores.yaml"), []byte(inventory), 0o600))
	return c
}

func (c *chores) nodeDir(i int) string { return filepath.Join(c.dir, fmt.Sprint("n", i)) }

func (c *chores) appendTo(i int, name, text string) {
	file := filepath.Join(c.nodeDir(i), name)
	before, err := os.ReadFile(file)
	e2e.OrFatal(c.b, err)
	e2e.OrFatal(c.b, os.WriteFile(file, append(before, text...), 0o600))
}

func (c *chores) opsAddr() string {
	ports, release, err := loopback.FreePorts(1)
	e2e.OrFatal(c.b, err)
	c.b.Cleanup(release)
	return fmt.Sprint("127.0.0.1:", ports[0])
}

// patient returns a context for a node's start.
func (c *chores) patient() context.Context {
	ctx, cancel := context.WithTimeout(c.b.Context(), 20*time.Minute)
	c.b.Cleanup(cancel)
	return ctx
}

// programs returns the directory of those that a node and its operator use.
func (c *chores) programs(i int) string {
	if c.previous[i].Load() {
		return os.Getenv(e2e.PreviousVar)
	}
	return c.bin
}

func (c *chores) start(nodes ...int) {
	for _, i := range nodes {
		c.SetProgram(i, filepath.Join(c.programs(i), "tae-node"))
		e2e.OrFatal(c.b, c.StartNode(i))
	}
	for _, i := range nodes {
		e2e.OrFatal(c.b, c.AwaitNode(c.patient(), i))
	}
}

func (c *chores) stop(i int) {
	c.ended = c.ended.plus(c.costOf(i))
	c.StopNode(i)
}

// upgrade restarts the nodes that run other programs than -chore-previous says.
func (c *chores) upgrade() {
	for _, i := range c.live {
		if want := i >= 2 && i < 2+*chorePrevious; c.previous[i].Swap(want) != want {
			c.stop(i)
			c.start(i)
			time.Sleep(4 * time.Second) // it asks the others before it serves
		}
	}
}

func (c *chores) run(ctx context.Context, programs, line string) error {
	words := strings.Fields(line)
	cmd := exec.CommandContext(ctx, filepath.Join(programs, words[0]), words[1:]...)
	cmd.Dir = c.dir
	out, err := cmd.CombinedOutput()
	if state := cmd.ProcessState; state != nil {
		c.commands.Add(int64(state.UserTime() + state.SystemTime()))
	}
	if err != nil {
		return fmt.Errorf("%s: %w: %s", line, err, out[max(0, len(out)-600):])
	}
	return nil
}

// command returns a function that runs a command of tae-node on some nodes at once.
func (c *chores) command(line string, nodes ...int) func() error {
	return func() error {
		group, ctx := errgroup.WithContext(c.b.Context()) // the others would wait for one that has failed
		for _, i := range nodes {
			group.Go(func() error { return c.run(ctx, c.programs(i), fmt.Sprintf("tae-node %s --dir n%d", line, i)) })
		}
		return group.Wait()
	}
}

// repeat calls f until it succeeds, with pauses of two minutes in all.
func (c *chores) repeat(f func() error) error {
	for pause := time.Second; ; pause *= 2 {
		err := f()
		if err == nil || pause > time.Minute+4*time.Second || errors.Is(err, context.Canceled) {
			return err
		}
		c.b.Log("repeated:", err)
		time.Sleep(pause)
	}
}

// perform measures a chore that order begins, until all nodes have reached its goal. Without a goal,
// it ends with the order.
func (c *chores) perform(name string, victim int, done goal, order func() error) {
	c.measure(name, func() {
		if *choreKill != "" {
			first := make(chan error, 1)
			go func() { first <- order() }()
			c.kill(name, victim, done)
			c.b.Logf("%s: the interrupted order ended with: %v", name, <-first)
		}
		var err error
		for range 3 {
			if err = c.repeat(order); err != nil || done == nil {
				break
			}
			if err = c.awaitAll(done); err == nil {
				break
			}
			c.b.Log("repeated:", err)
		}
		e2e.OrFatal(c.b, err)
	})
	c.upgrade()
}

// kill ends a node once a third of the keysets have reached the goal there, or else have had a line in
// its audit log, and starts it again.
func (c *chores) kill(chore string, i int, done goal) {
	_, linesBefore, err := c.epochsAt(i)
	e2e.OrFatal(c.b, err)
	count := 0
	for begun := time.Now(); count <= c.keysets/3; time.Sleep(time.Duration(c.keysets) * 500 * time.Microsecond) {
		all, lines, err := c.epochsAt(i)
		if count = lines - linesBefore; done != nil {
			count = countDone(all, done)
		}
		if time.Since(begun) > c.stallLimit() {
			c.b.Fatalf("%s: n%d has done %d keysets: %v", chore, i, count, err)
		}
	}
	c.ended = c.ended.plus(c.costOf(i))
	c.KillNode(i)
	c.b.Logf("%s: killed n%d after %d keysets", chore, i, count)
	c.previous[i].Store(*choreKill == "previous")
	c.start(i)
}

// epochsAt returns a node's epochs by the name of their keyset, and the length of its audit log.
func (c *chores) epochsAt(i int) (all map[string][]admin.KeysetInfo, auditLines int, err error) {
	s, err := admin.Status(c.b.Context(), c.nodeDir(i))
	if err != nil {
		return nil, 0, err
	}
	all = map[string][]admin.KeysetInfo{}
	for _, k := range s.Keysets {
		all[k.Name] = append(all[k.Name], k)
	}
	return all, int(s.AuditLines), nil
}

func countDone(all map[string][]admin.KeysetInfo, done goal) (count int) {
	for _, epochs := range all {
		if done(epochs) {
			count++
		}
	}
	return count
}

func (c *chores) stallLimit() time.Duration {
	return 3*time.Minute + time.Duration(c.keysets)*200*time.Millisecond
}

// await waits until every tenant has reached a goal at a node. It asks seldom, since a status costs
// the node as much as the work for several keysets.
func (c *chores) await(i int, done goal) error {
	for best, progress := 0, time.Now(); ; time.Sleep(time.Duration(c.keysets) * 3 * time.Millisecond) {
		all, _, err := c.epochsAt(i)
		switch count := countDone(all, done); {
		case count == c.keysets:
			return nil
		case errors.Is(err, admin.ErrNotRunning):
			return err
		case count > best:
			best, progress = count, time.Now()
		case time.Since(progress) > c.stallLimit():
			for _, epochs := range all {
				if !done(epochs) {
					return fmt.Errorf("n%d has done %d of %d keysets, but not %+v", i, count, c.keysets, epochs)
				}
			}
			return fmt.Errorf("n%d has %d of %d keysets: %v", i, count, c.keysets, err)
		}
	}
}

func (c *chores) awaitAll(done goal) error {
	for _, i := range c.live {
		if err := c.await(i, done); err != nil {
			return err
		}
	}
	return nil
}

// costOf returns what a node's process has spent, or nothing if it is not running.
func (c *chores) costOf(i int) (spent cost) {
	text, err := os.ReadFile(filepath.Join(c.nodeDir(i), "pid"))
	if errors.Is(err, fs.ErrNotExist) {
		return cost{}
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	e2e.OrFatal(c.b, err)
	counters, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	e2e.OrFatal(c.b, err)
	_, rest, _ := strings.Cut(string(counters), "\nwrite_bytes:")
	_, err = fmt.Sscan(rest, &spent.written)
	e2e.OrFatal(c.b, err)
	spent.cpu = e2e.CPUTime(c.b, c.nodeDir(i))
	if !c.previous[i].Load() {
		c.peakKiB = max(c.peakKiB, e2e.PeakMemory(pid))
	}
	return spent
}

// spent returns what all nodes have spent so far.
func (c *chores) spent() cost {
	total := c.ended
	for _, i := range c.live {
		total = total.plus(c.costOf(i))
	}
	return total
}

// settle waits for the writes that the nodes put off, and for up to a minute while they stay busy.
func (c *chores) settle() {
	time.Sleep(pace.Pause(3 * c.keysets))
	for range 30 {
		before := c.spent()
		time.Sleep(2 * time.Second)
		if c.spent().cpu-before.cpu < 500*time.Millisecond {
			return
		}
	}
}

func (c *chores) measure(name string, chore func()) {
	before, commandsBefore, begun := c.spent(), c.commands.Load(), time.Now()
	chore()
	took := time.Since(begun)
	c.settle()
	after := c.spent()
	c.last.elapsed, c.last.cpu = took, after.cpu-before.cpu
	perKeyset := func(d time.Duration) float64 { return d.Seconds() * 1000 / float64(c.keysets) }
	millis, commands := perKeyset(after.cpu-before.cpu), perKeyset(time.Duration(c.commands.Load()-commandsBefore))
	kib := float64(after.written-before.written) / 1024 / float64(c.keysets)
	c.b.Logf("%s: %.0f s; for each keyset %.1f ms and %.0f KiB, and %.1f ms in commands; peak %d MiB", name, took.Seconds(), millis, kib, commands, c.peakKiB>>10)
	c.b.ReportMetric(took.Seconds(), name+"-s")
	c.b.ReportMetric(millis, name+"-cpu-ms/keyset")
	if kib > 0 {
		c.b.ReportMetric(kib, name+"-KiB/keyset")
	}
}

func (c *chores) measureIdle(name string) (percent float64) {
	before := c.spent()
	time.Sleep(*choreIdle)
	percent = 100 * float64(c.spent().cpu-before.cpu) / float64(*choreIdle) / float64(len(c.live))
	c.b.Logf("%s: %.2f%% of a core for each node", name, percent)
	c.b.ReportMetric(percent, name+"-%core/node")
	return percent
}

func (c *chores) reportSizes() {
	peak, own, backups := float64(c.peakKiB)/1024, diskMiB(c.b, c.nodeDir(2)), diskMiB(c.b, c.BackupDir(2))
	c.b.Logf("sizes: %.0f MiB of memory, %.0f MiB in a node's directory, %.0f MiB in its backups", peak, own, backups)
	c.b.ReportMetric(peak, "peak-MiB")
	c.b.ReportMetric(own, "node-disk-MiB")
	c.b.ReportMetric(backups, "backup-disk-MiB")
}

// diskMiB returns the space that the files of a directory occupy.
func diskMiB(b *testing.B, dir string) (mib float64) {
	e2e.OrFatal(b, filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			mib += float64(info.Sys().(*syscall.Stat_t).Blocks) * 512 / (1 << 20)
		}
		if errors.Is(err, fs.ErrNotExist) { // a temporary file of the running node
			return nil
		}
		return err
	}))
	return mib
}
