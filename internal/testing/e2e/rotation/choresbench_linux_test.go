//go:build system

package rotation

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/base/loopback"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/backupdir"
	"github.com/tae/tae/internal/testing/e2e"
)

// laterChores follow the sign-ups, in this order.
const laterChores = "epoch,idle,pass,destroy,schedule,reshare,replace,evict,start,repair,restore,delete"

var (
	choreKeysets  = flag.String("chore-keysets", "200,2000", "BenchmarkChores: the numbers of keysets")
	choreSuite    = flag.String("chore-suite", "tae1", "BenchmarkChores: their suite")
	choreOnly     = flag.String("chore-only", laterChores, "BenchmarkChores: what follows the sign-ups; destroy needs epoch and pass, and evict needs replace")
	choreIdle     = flag.Duration("chore-idle", 5*time.Minute, "BenchmarkChores: how long it measures idle nodes, at the last size; a census comes every five minutes")
	chorePrevious = flag.Int("chore-previous", 0, "BenchmarkChores: how many of the four nodes, from n2 on, run the programs in "+e2e.PreviousVar)
	choreKill     = flag.String("chore-kill", "", "BenchmarkChores: kill a node during each chore, and restart it as the `same` or the previous program")
	choreVictim   = flag.Int("chore-victim", 1, "BenchmarkChores: which of n1 to n3 is killed; n1 proposes")
)

// BenchmarkChores takes a cluster of 2 of 4 with backups through the chores that concern all tenants,
// and decrypts a value of each. For each chore it reports the duration, and the CPU time and the bytes
// that all nodes together spend on a keyset. Linux counts no bytes on tmpfs. With the programs of an
// earlier release, it also compares the idle nodes. Run it with -benchtime 1x -timeout 0 -v.
func BenchmarkChores(b *testing.B) {
	only := strings.Split(*choreOnly, ",")
	for _, name := range only {
		if !slices.Contains(strings.Split(laterChores, ","), name) {
			b.Fatalf("-chore-only: %q is not among %s", name, laterChores)
		}
	}
	switch {
	case !slices.Contains([]string{"", "same", "previous"}, *choreKill):
		b.Fatal("-chore-kill: expected same or previous")
	case os.Getenv(e2e.PreviousVar) == "" && (*choreKill == "previous" || *chorePrevious > 0):
		b.Fatal("needs the programs of an earlier commit in " + e2e.PreviousVar)
	}
	for size := range strings.SplitSeq(*choreKeysets, ",") {
		keysets, err := strconv.Atoi(size)
		e2e.OrFatal(b, err)
		b.Run("keysets="+size, func(b *testing.B) {
			c := newChores(b, keysets)
			c.signUp()
			steps := map[string]func(){"epoch": c.newEpoch, "idle": c.idle, "pass": c.pass, "destroy": c.destroy, "schedule": c.schedule,
				"reshare": c.reshare, "replace": c.replace, "evict": c.evict, "start": c.restart, "repair": c.repair, "restore": c.restore}
			for name := range strings.SplitSeq(laterChores, ",") {
				if steps[name] != nil && slices.Contains(only, name) {
					steps[name]()
				}
			}
			c.reportSizes()
			c.stop(2)
			c.stop(3)
			c.decryptAll() // with the repaired node, and the new or restored one
			if slices.Contains(only, "delete") {
				c.start(2, 3)
				c.deleteAll()
			}
			b.ReportMetric(0, "ns/op")
		})
	}
}

// A goal reports whether a chore is done for a keyset, given its epochs at a node.
type goal func(epochs []admin.KeysetInfo) bool

// served is the goal of a keyset that is active, with nothing damaged or under way.
func served(epochs []admin.KeysetInfo) bool {
	unsettled := func(k admin.KeysetInfo) bool { return !k.Serving && !k.Erased() && !k.Kind.Aborted() }
	return activeEpoch(epochs) > 0 && !slices.ContainsFunc(epochs, unsettled)
}

func activeEpoch(epochs []admin.KeysetInfo) uint16 {
	for _, k := range epochs {
		if k.Kind == keystate.Active {
			return k.Epoch
		}
	}
	return 0
}

func onlyActive(epochs []admin.KeysetInfo) bool {
	old := func(k admin.KeysetInfo) bool { return k.Serving && k.Kind != keystate.Active }
	return served(epochs) && !slices.ContainsFunc(epochs, old)
}

// renewed returns the goal of a later epoch than each keyset has now.
func (c *chores) renewed() goal {
	before, _, err := c.epochsAt(1)
	e2e.OrFatal(c.b, err)
	return func(epochs []admin.KeysetInfo) bool {
		return served(epochs) && activeEpoch(epochs) > activeEpoch(before[epochs[0].Name])
	}
}

func tenantName(i int) string { return fmt.Sprintf("tenant-%05d", i) }

// eachTenant calls f for all of them, eight at a time.
func (c *chores) eachTenant(f func(ctx context.Context, app *client.Client, name, file string) error) error {
	group, ctx := errgroup.WithContext(c.b.Context())
	app, err := client.Open(ctx, client.WithConfigFile(c.ClientConfig()))
	if err != nil {
		return err
	}
	defer app.Close()
	group.SetLimit(8)
	for i := 0; i < c.keysets && ctx.Err() == nil; i++ {
		name := tenantName(i)
		group.Go(func() error {
			return c.repeat(func() error { return f(ctx, app, name, filepath.Join(c.dir, "files", name+".tae")) })
		})
	}
	return group.Wait()
}

func (c *chores) signUp() {
	c.perform("signup", *choreVictim, served, func() error {
		return c.eachTenant(func(ctx context.Context, app *client.Client, name, file string) error {
			if _, err := os.Stat(file); err == nil { // a new value would hide the loss of this one
				return nil
			}
			k, err := app.CreateKeyset(ctx, name)
			if err != nil {
				return err
			}
			object, err := k.Encrypt(ctx, []byte(name), nil)
			if err != nil {
				return err
			}
			return os.WriteFile(file, object, 0o600)
		})
	})
}

func (c *chores) decryptAll() {
	e2e.OrFatal(c.b, c.eachTenant(func(ctx context.Context, app *client.Client, name, file string) error {
		object, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		value, err := app.Keyset(name).Decrypt(ctx, object, nil)
		if err == nil && string(value) != name {
			c.b.Errorf("the value of %s is %q", name, value)
		}
		return err
	}))
	c.b.Logf("decrypted a value of each of the %d tenants", c.keysets)
}

func (c *chores) newEpoch() {
	begun := time.Now()
	c.perform("epoch", *choreVictim, c.renewed(), c.command("keyset rotate --all --timeout 24h", 1))
	c.epochTook = time.Since(begun)
}

// schedule gives n1 a period that has passed for every keyset, and that outlasts the chore.
func (c *chores) schedule() {
	done := c.renewed()
	all, _, err := c.epochsAt(1)
	e2e.OrFatal(c.b, err)
	youngest := 8 * time.Hour
	for _, epochs := range all {
		youngest = min(youngest, time.Duration(epochs[len(epochs)-1].AgeSeconds)*time.Second)
	}
	period := max(youngest, 2*c.epochTook, 20*time.Second).Truncate(time.Second)
	time.Sleep(period - youngest)
	file := filepath.Join(c.nodeDir(1), "node.yaml")
	settings, err := os.ReadFile(file)
	e2e.OrFatal(c.b, err)
	restartWith := func(settings string) {
		c.stop(1)
		e2e.OrFatal(c.b, os.WriteFile(file, []byte(settings), 0o600))
		c.start(1)
	}
	restartWith(fmt.Sprintf("%srotation: {period: %.0fs}\n", settings, period.Seconds()))
	c.perform("schedule", *choreVictim, done, func() error { return nil })
	restartWith(string(settings))
	e2e.OrFatal(c.b, c.awaitAll(served))
	c.settle()
}

func (c *chores) rotateStores() error {
	return c.run(c.b.Context(), e2e.Bin, "tae-client rotate --stores stores.yaml --timeout 2m --config "+c.ClientConfig())
}

func (c *chores) pass() { c.perform("pass", *choreVictim, nil, c.rotateStores) }

func (c *chores) destroy() {
	c.perform("destroy", *choreVictim, onlyActive, c.command("keyset destroy tenant-* --before 65535 --after 3s", c.live...))
}

// reshare takes n4 out of all keysets, and then back in. Only tae3 can do that.
func (c *chores) reshare() {
	if *choreSuite != "tae3" {
		return
	}
	for _, i := range c.live {
		e2e.OrFatal(c.b, c.command("cluster set-min-threshold 2", i)())
	}
	c.measure("shrink", func() { c.reshareAmong("n1,n2,n3", 2, 3) })
	c.measure("grow", func() { c.reshareAmong("n1,n2,n3,n4", 2, 3, 4) })
}

func (c *chores) reshareAmong(members string, approvers ...int) {
	terms := " tenant-* --threshold 2 --members " + members
	e2e.OrFatal(c.b, c.command("keyset reshare"+terms+" --no-wait", 1)())
	for _, i := range approvers {
		e2e.OrFatal(c.b, c.await(i, func(epochs []admin.KeysetInfo) bool { return slices.ContainsFunc(epochs, admin.Pending) }))
	}
	e2e.OrFatal(c.b, c.command("keyset accept"+terms+" --from n1 --yes", approvers...)())
	e2e.OrFatal(c.b, c.command("keyset reshare"+terms+" --timeout 24h", 1)())
}

func (c *chores) replace() {
	done := c.renewed()
	c.exchangeNode()
	c.perform("replace", *choreVictim, done, func() error {
		err := c.command("cluster replace n4 n5.pub --from n1 --leavers-are-gone --timeout 24h", c.live...)()
		if err != nil || *choreSuite == "tae1" && *choreKill == "" { // the new node proposes the next epochs itself
			return err
		}
		return c.command("keyset accept --all --exposed-to n4 --from n5 --timeout 24h", c.live...)()
	})
}

// exchangeNode stops n4, and starts n5 with the settings of the others.
func (c *chores) exchangeNode() {
	c.stop(4)
	ports, release, err := loopback.FreePorts(1)
	e2e.OrFatal(c.b, err)
	c.b.Cleanup(release)
	e2e.OrFatal(c.b, c.command(fmt.Sprintf("init --cluster dev --name n5 --addr 127.0.0.1:%d --new-passphrase-file n5/passphrase", ports[0]), 5)())
	e2e.OrFatal(c.b, c.command("cluster join cluster.yaml n5.pub --policy n1/policy.yaml", 5)())
	others, err := config.LoadNode(filepath.Join(c.nodeDir(1), "node.yaml"), nil)
	e2e.OrFatal(c.b, err)
	file := filepath.Join(c.nodeDir(5), "node.yaml")
	cfg, err := config.LoadNode(file, nil)
	e2e.OrFatal(c.b, err)
	cfg.AutoAccept, cfg.MinEpochAge, cfg.Ops = others.AutoAccept, others.MinEpochAge, c.opsAddr()
	cfg.Backup = config.Backup{Dir: c.BackupDir(5), Recipients: others.Backup.Recipients}
	e2e.OrFatal(c.b, cfg.Save(file))
	e2e.OrFatal(c.b, c.StartSpare(c.patient()))
	c.live = []int{1, 2, 3, 5}
	e2e.OrFatal(c.b, c.repeat(func() error { return c.confirmBackup(5) }))
}

func (c *chores) confirmBackup(i int) error {
	_, checkErr := admin.CheckBackup(c.b.Context(), c.nodeDir(i))
	keys, err := backupdir.LoadKeys(c.BackupKey())
	if err := errors.Join(checkErr, err); err != nil {
		return err
	}
	backup, err := backupdir.Open(os.DirFS(c.BackupDir(i)), keys, nil)
	if err != nil {
		return err
	}
	defer backup.Close()
	return admin.ConfirmBackup(c.b.Context(), c.nodeDir(i), backup.Node.Code)
}

func (c *chores) evict() {
	e2e.OrFatal(c.b, c.repeat(c.rotateStores))
	c.settle()
	c.perform("evict", *choreVictim, onlyActive, c.command("keyset destroy --exposed-to n4 --after 3s", c.live...))
}

func (c *chores) restart() {
	c.stop(1)
	c.measure("start", func() {
		c.start(1)
		e2e.OrFatal(c.b, c.await(1, served))
	})
}

func (c *chores) repair() {
	c.stop(1)
	e2e.OrFatal(c.b, os.RemoveAll(filepath.Join(c.nodeDir(1), "keysets")))
	c.start(1)
	c.perform("repair", 1, served, c.command("keyset repair --all --timeout 24h", 1))
}

// restore makes the last node anew from its backup directory.
func (c *chores) restore() {
	i := c.live[len(c.live)-1]
	cluster, err := config.LoadCluster(filepath.Join(c.dir, "cluster.yaml"))
	e2e.OrFatal(c.b, err)
	key := cluster.Member(fmt.Sprint("n", i)).Key
	c.stop(i)
	e2e.OrFatal(c.b, os.RemoveAll(c.nodeDir(i)))
	c.measure("restore", func() {
		line := fmt.Sprintf("backup restore backups/n%[1]d --backup-dir backups/n%[1]d --new-passphrase-file n%[1]d/passphrase -i backup.key --node-key %v --yes", i, key)
		e2e.OrFatal(c.b, c.command(line, i)())
		c.start(i)
		if *choreKill != "" {
			c.kill("restore", i, served)
		}
		e2e.OrFatal(c.b, c.await(i, served))
	})
	c.upgrade()
}

func (c *chores) deleteAll() {
	var names []byte
	for i := range c.keysets {
		names = fmt.Appendln(names, tenantName(i))
	}
	e2e.OrFatal(c.b, os.WriteFile(filepath.Join(c.dir, "names.txt"), names, 0o600))
	e2e.OrFatal(c.b, c.awaitAll(served))
	c.settle()
	deleted := func(epochs []admin.KeysetInfo) bool {
		return slices.ContainsFunc(epochs, func(k admin.KeysetInfo) bool { return k.Deleted })
	}
	c.perform("delete", *choreVictim, deleted, c.command("keyset delete --names names.txt --unused-for 0 --after 3s", c.live...))
}

// idle measures the nodes at rest, and then the earlier programs in the same directories.
func (c *chores) idle() {
	if !strings.HasSuffix(","+*choreKeysets, fmt.Sprint(",", c.keysets)) {
		return
	}
	present := c.measureIdle("idle")
	if os.Getenv(e2e.PreviousVar) == "" || *chorePrevious > 0 {
		return
	}
	restartAll := func(previous bool) {
		for _, i := range c.live {
			c.stop(i)
			c.previous[i].Store(previous)
		}
		c.start(c.live...)
		e2e.OrFatal(c.b, c.awaitAll(served))
		c.settle()
	}
	restartAll(true)
	ratio := present / c.measureIdle("idle-previous")
	c.b.Logf("idle: %.2f of the previous programs' CPU time", ratio)
	c.b.ReportMetric(ratio, "idle-of-previous")
	restartAll(false)
}
