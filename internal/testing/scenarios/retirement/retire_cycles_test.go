//go:build system

package retirement

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/tae/tae/internal/cli/liveclient"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/policy"
	"github.com/tae/tae/internal/rotation/inventory"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/taetest"
)

// Applications do what they normally do, and nobody gives a command. The audit table is not marked
// may_be_empty, and no store may_shrink.
func TestTenUnattendedCycles(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("files have places only on Linux")
	}
	t.Parallel()
	backups := testtier.Pick(t, func(*taetest.Cluster) {}, withBackups)
	retiringTest(t, 3, func(c *retiring) {
		if c.Backups != nil {
			c.confirmBackups()
		}
		dir, url := c.t.TempDir(), sqltest.SQLite(c.t)
		db := sqltest.Open(c.t, url)
		sqltest.Exec(c.t, db, "CREATE TABLE sessions (id integer PRIMARY KEY, v); CREATE TABLE audit (id integer PRIMARY KEY, v)")
		c.must(os.Mkdir(filepath.Join(dir, "logs"), 0o700))
		write := func(name string, content []byte) { c.must(os.WriteFile(filepath.Join(dir, name), content, 0o600)) }
		billing, web := c.Client("billing").Keyset("default"), c.Client("web").Keyset("default")
		insert := func(table string, rows int) {
			for range rows {
				sqltest.Exec(c.t, db, "INSERT INTO "+table+" (v) VALUES ($1)", scenarios.MustSeal(c.t, billing))
			}
		}
		writeLogs := func(files int) {
			for i := range files {
				write(fmt.Sprintf("logs/%c.log.tae", 'k'+i), scenarios.MustSeal(c.t, billing))
			}
		}
		listStores := func(logs string) {
			write("stores.yaml", fmt.Appendf(nil, "{version: 1, keyset: default, transient: [web], stores: ["+
				"{name: invoice, path: invoice, writers: [billing, importer]}, {name: %s, path: logs}, "+
				"{name: sessions, db: %[2]q, table: sessions, column: v}, {name: audit, db: %[2]q, table: audit, column: v}]}", logs, url))
		}
		write("invoice", c.object)
		insert("sessions", 27)
		insert("audit", 5)
		writeLogs(5)
		listStores("logs")
		cookie := scenarios.MustSeal(c.t, web)

		w := inventory.Watcher{File: filepath.Join(dir, "stores.yaml"), Client: liveclient.New(c.Client("app")), Interval: 2 * time.Minute,
			Log: slog.New(slog.DiscardHandler), OnPass: func(s *inventory.Summary) {
				if problems := s.Problems(); len(problems) > 0 {
					c.t.Errorf("the pass of epoch %d: %q", s.Epoch, problems)
				}
			}}
		// during runs the watcher for one cycle, so that the stores do not change in a pass.
		during := func(f func()) {
			ctx, stop := context.WithCancel(c.t.Context())
			done := make(chan struct{})
			go func() { w.Run(ctx); close(done) }()
			defer func() { stop(); <-done }()
			f()
		}
		during(func() { c.awaitQuietErasure(1) })

		dropSessions := func() {
			sqltest.Exec(c.t, db, "DELETE FROM sessions WHERE id > (SELECT count(*) FROM sessions) / 3")
		}
		rotateLogs := func() {
			old, _ := filepath.Glob(filepath.Join(dir, "logs", "*"))
			for _, file := range old {
				c.must(os.Remove(file))
			}
			writeLogs(1)
		}
		returnCookie := func() {
			if _, err := web.Decrypt(c.t.Context(), cookie, nil); err == nil {
				c.t.Error("a cookie of an erased epoch decrypts")
			}
		}
		for i, event := range []func(){
			dropSessions,
			rotateLogs,
			func() { c.offline(func(int) {}); returnCookie() }, // before any node has a new report
			func() { listStores("logs-2") },
			func() { sqltest.Exec(c.t, db, "DELETE FROM audit"); insert("audit", 1) },
			func() { c.removeClient("importer") },
			func() { dropSessions(); writeLogs(5); cookie = scenarios.MustSeal(c.t, web) },
			func() { rotateLogs(); listStores("logs-3"); returnCookie() },
			func() { dropSessions(); returnCookie() },
		} {
			event()
			c.Rotate("default")
			during(func() { c.awaitQuietErasure(uint16(i + 2)) })
		}

		list := c.Node(1).List()
		if reads := list[len(list)-1].ErasedReads; len(reads) != 2 || !reads[0].Transient || reads[0].Requests == 0 {
			c.t.Errorf("got reads %v, want those of two cookies", reads)
		}
		invoice, err := os.ReadFile(filepath.Join(dir, "invoice"))
		c.must(err)
		if !c.Opens(c.t, invoice) || !c.Opens(c.t, sqltest.Value[[]byte](c.t, db, "SELECT v FROM sessions")) {
			c.t.Error("an object is lost")
		}
	}, unattended, backups, taetest.WithClient("web", taetest.Rights{Encrypt: true, Decrypt: true}), taetest.WithClient("importer", taetest.Rights{Encrypt: true}))
}

func (c *retiring) removeClient(name string) {
	cluster := *c.Config
	cluster.Clients = maps.Clone(cluster.Clients)
	delete(cluster.Clients, name)
	for _, i := range c.all {
		gate := node.ControlOf(c.Node(i)).Gate
		gate.SetRules(policy.NewRules(&cluster, gate.Rules().Policy))
	}
}

// awaitQuietErasure fails if any node meanwhile has a state on which an alert fires or doctor warns.
func (c *retiring) awaitQuietErasure(epoch uint16) {
	c.t.Helper()
	for range 3 * destroyWait / (10 * time.Second) {
		time.Sleep(10 * time.Second)
		erased := 0
		for _, i := range c.all {
			for _, a := range c.backupsOf(i).Status(nil).Needed {
				if len(a.FoundIn) > 0 || a.PurgeDelayed {
					c.t.Fatalf("n%d: the archive of epoch %d is needed: %v", i, a.Epoch, a.Need)
				}
			}
			for _, k := range c.Node(i).List() {
				stalled := k.Destruction != nil && k.Destruction.State.NeedsOperator()
				if stalled || slices.ContainsFunc(k.ErasedReads, func(r admin.ErasedRead) bool { return r.New > 0 }) {
					c.t.Fatalf("n%d, epoch %d: destruction %v, reads of erased epochs %v", i, k.Epoch, k.Destruction, k.ErasedReads)
				}
				if k.Epoch == epoch && k.Kind == keystate.Destroyed {
					erased++
				}
			}
		}
		if erased == len(c.all) {
			return
		}
	}
	u, err := c.keeper(1).AskUsage(c.t.Context(), "default")
	c.t.Fatalf("epoch %d is still there: %v, %v", epoch, u.Obstacles, err)
}
