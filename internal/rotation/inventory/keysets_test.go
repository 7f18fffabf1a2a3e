package inventory

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/liveclient"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/policy"
	"github.com/tae/tae/internal/sdk/inner"
	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/taetest"
	"github.com/tae/tae/volume"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// tenantCluster gives client app all rights on all keysets, and accepts any number of them.
func tenantCluster(t testing.TB) *taetest.Cluster {
	return grantAll(taetest.NewCluster(t, 3, 2, taetest.WithMembers(1, 2, 3)), 3)
}

func grantAll(c *taetest.Cluster, nodes int) *taetest.Cluster {
	rights := &config.Policy{Clients: map[string]map[string]config.PolicyRights{"app": {"*": {Encrypt: true, Decrypt: true, Rotate: true}}}}
	for i := 1; i <= nodes; i++ {
		gate := node.ControlOf(c.Node(i)).Gate
		gate.SetRules(policy.NewRules(gate.Rules().Cluster, rights))
	}
	return c
}

// tenants is a directory whose files belong to the keysets PREFIX-0, PREFIX-1 and so on, in turn.
type tenants struct {
	*taetest.Cluster
	names []string
	inv   *Inventory
}

func newTenants(t testing.TB, c *taetest.Cluster, prefix string, keysets, objects int) *tenants {
	dir, app := t.TempDir(), c.Client("app")
	s := &tenants{Cluster: c, inv: &Inventory{Keyset: prefix + "-*", Stores: []Store{{Name: "files", Path: dir, Writers: []string{"app"}}}}}
	for i := range keysets {
		s.names = append(s.names, fmt.Sprint(prefix, "-", i))
		c.Create(s.names[i])
		sealed, err := app.Keyset(s.names[i]).EncryptBatch(t.Context(), make([]client.Item, min(objects/keysets, 100)))
		check(t, err)
		for j := i; j < objects; j += keysets {
			if j/keysets%100 == 0 && j >= keysets {
				sealed, err = app.Keyset(s.names[i]).EncryptBatch(t.Context(), make([]client.Item, 100))
				check(t, err)
			}
			check(t, os.WriteFile(s.path(j), sealed[j/keysets%100].Data, 0o600))
		}
	}
	return s
}

func (s *tenants) path(i int) string {
	return filepath.Join(s.inv.Stores[0].Path, fmt.Sprint(i, "x.tae"))
}

func (s *tenants) rotate() {
	for _, name := range s.names {
		s.Rotate(name)
	}
}

// pass returns the verdict and the counts of each keyset and store.
func (s *tenants) pass(t testing.TB, c *client.Client, o Options) (text string, _ Summaries) {
	all, err := s.inv.RunAll(t.Context(), c, o)
	check(t, err)
	check(t, all.Send(t.Context(), c))
	for _, summary := range all {
		for _, o := range summary.Stores {
			text += fmt.Sprintf("%s %d/%d/%d;", o.Verdict, o.Rotated, o.Current, o.LeftBehind)
		}
	}
	return text, all
}

func (s *tenants) expectPass(t *testing.T, c *client.Client, o Options, want string) {
	t.Helper()
	if got, _ := s.pass(t, c, o); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestOnePassForManyKeysets(t *testing.T) {
	c := tenantCluster(t)
	s, app := newTenants(t, c, "tenant", 3, 6), c.Client("app")
	url := sqltest.SQLite(t)
	db := sqltest.Open(t, url)
	sqltest.Exec(t, db, "CREATE TABLE m (id integer PRIMARY KEY, v)")
	for i := range 2 { // the third keyset has no row
		object, err := os.ReadFile(s.path(i))
		check(t, err)
		sqltest.Exec(t, db, "INSERT INTO m VALUES ($1, $2)", i, object)
	}
	s.inv.Stores = append(s.inv.Stores, Store{Name: "rows", DB: url, Table: "m", Column: []string{"v"}})
	c.Rotate("tenant-1")
	want := func(o Options, want string) Summaries {
		t.Helper()
		got, all := s.pass(t, app, o)
		if got != want {
			t.Fatalf("got  %s\nwant %s", got, want)
		}
		return all
	}
	all := want(Options{CheckOnly: true}, "clean 0/2/0;clean 0/1/0;left_behind 0/0/2;left_behind 0/0/1;clean 0/2/0;clean 0/0/0;")
	if oldest := all[1].Stores[0].Oldest; oldest != 1 {
		t.Errorf("the oldest epoch is %d", oldest)
	}
	s.rotate()
	read := 0
	want(Options{Progress: func(int, int, string, int) { read++ }}, "clean 2/2/0;clean 1/1/0;clean 2/2/0;clean 1/1/0;clean 2/2/0;clean 0/0/0;")
	if read != 2*8 {
		t.Errorf("%d objects were read to rotate and check 8", read)
	}
	for i := range 6 {
		object, err := os.ReadFile(s.path(i))
		check(t, err)
		_, err = app.Keyset(s.names[i%3]).Decrypt(t.Context(), object, nil)
		check(t, err)
	}

	// A disabled keyset is left out. Another loses its files, and the directory is replaced.
	s.rotate()
	check(t, node.ControlOf(c.Node(1)).Keeper.SetDisabled("tenant-2", true))
	check(t, node.ControlOf(c.Node(2)).Keeper.SetDisabled("tenant-2", true))
	kept, err := os.ReadFile(s.path(0))
	check(t, err)
	s.inv.Stores[0].Path = t.TempDir()
	check(t, os.WriteFile(s.path(0), kept, 0o600))
	all = want(Options{}, "clean 1/1/0;clean 1/1/0;clean 0/0/0;clean 1/1/0;")
	if b := all[1].Problems(); len(b) != 1 || !strings.Contains(b[0], "objects without a rotation") {
		t.Errorf("got %q, want a loss", b)
	}
}

func TestOneMemberCannotDropAKeysetFromAPattern(t *testing.T) {
	c := tenantCluster(t)
	s := newTenants(t, c, "tenant", 2, 2)
	c.Rotate("tenant-1")
	check(t, node.ControlOf(c.Node(1)).Keeper.SetDisabled("tenant-1", true))
	got, all := s.pass(t, c.Client("app"), Options{CheckOnly: true})
	if got != "clean 0/1/0;left_behind 0/0/1;" {
		t.Fatal(got)
	}
	if n := all[1].Nodes; n[0].Error != "the keyset may be disabled there" || n[1].Error != "" {
		t.Errorf("got %+v, want no request to n1", n)
	}
}

func TestNoReportToSilentMemberOfPartlyDisabledKeyset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTenants(t, tenantCluster(t), "tenant", 1, 1)
		check(t, node.ControlOf(s.Node(1)).Keeper.SetDisabled("tenant-0", true))
		s.Stop(3)
		keysets, err := s.inv.keysets(t.Context(), s.Client("app"), Options{})
		if got := fmt.Sprint(keysets["tenant-0"].DisabledAt); err != nil || got != "[n1 n3]" {
			t.Errorf("got %s, %v", got, err)
		}
	})
}

// At 2 of 4, the fourth member has not disabled a keyset whose deletion it is to follow.
func TestPassInAnOutageLeavesOutDisabledKeyset(t *testing.T) {
	for name, c := range map[string]struct {
		disabled, down []int
		covered, fails bool
	}{
		"three orders and an outage": {[]int{1, 2, 3}, []int{2}, false, false},
		"two orders and an outage":   {[]int{1, 2}, []int{3}, false, false},
		"a quorum remains":           {[]int{1, 2}, nil, true, false},
		"one member's word":          {[]int{1}, []int{2, 3}, false, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newTenants(t, grantAll(taetest.NewCluster(t, 4, 2, taetest.WithMembers(1, 2, 3, 4)), 4), "tenant", 2, 2)
			for _, i := range c.disabled {
				check(t, node.ControlOf(s.Node(i)).Keeper.SetDisabled("tenant-1", true))
			}
			for _, i := range c.down {
				s.Stop(i)
			}
			app := s.Client("app")
			all, err := s.inv.RunAll(t.Context(), app, Options{})
			if covered := len(all) == 2; covered != c.covered || errors.Is(err, errUnserved) != c.fails || len(LeftOut(err)) > 1 {
				t.Errorf("%s: the pass covers the keyset: %v, error: %v", name, covered, err)
			}
			if keysets, err := s.inv.keysets(t.Context(), app, Options{noneLeft: true}); len(keysets) != 2 {
				t.Errorf("%s: got %v, %v, want both keysets in a check before a deletion", name, keysets, err)
			}
			listing, err := inner.Of(app).List(t.Context(), inner.StatusScope{})
			if err != nil || listing.Keysets["tenant-1"].Disabled {
				t.Errorf("%s: got %+v, %v, but the agent must not take the keyset for disabled", name, listing, err)
			}
		})
	}
}

func TestPassWarnsOfPendingEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grantAll(taetest.NewCluster(t, 3, 2, taetest.WithMembers(1, 2, 3), taetest.WithManualAccept()), 3)
		s := newTenants(t, c, "tenant", 1, 1)
		expect := func(when string, warnings int) {
			t.Helper()
			time.Sleep(10 * time.Second)
			for _, s.inv.Keyset = range []string{"tenant-0", "tenant-*"} {
				_, all := s.pass(t, c.Client("app"), Options{})
				got := strings.Count(fmt.Sprint(all[0].Warnings), "epoch 2 still awaits approval, so")
				if got != warnings || len(all[0].Warnings) != warnings || len(all[0].Problems()) > 0 {
					t.Errorf("%s, %s: got %q and %q, want %d warnings and no problem", when, s.inv.Keyset, all[0].Warnings, all[0].Problems(), warnings)
				}
			}
		}
		expect("before the proposal", 0)
		_, err := c.Node(1).Rotate("tenant-0")
		check(t, err)
		for i := 2; i <= 3; i++ {
			expect(fmt.Sprint("before approval ", i), 1)
			_, err = c.Node(i).Accept("tenant-0", false)
			check(t, err)
		}
		expect("once it is active", 0)
	})
}

func TestStatusDescribesOnlySelectedKeysets(t *testing.T) {
	c := tenantCluster(t)
	newTenants(t, c, "tenant", 3, 3)
	scope := inner.StatusScope{Keysets: []string{"tenant-0", "tenant-2", "missing"}}
	app := c.Client("app")
	expect := func(want int) {
		t.Helper()
		nodes, _, err := inner.Of(app).Check(t.Context(), scope)
		check(t, err)
		if n := nodes[0]; len(n.Keysets) != want || len(n.Rights) != want {
			t.Errorf("got %+v and %v, want %d keysets", n.Keysets, n.Rights, want)
		}
	}
	expect(2)
	gate := node.ControlOf(c.Node(1)).Gate
	gate.SetRules(policy.NewRules(gate.Rules().Cluster, &config.Policy{Clients: map[string]map[string]config.PolicyRights{"app": {"tenant-0": {Decrypt: true}}}}))
	expect(1)
}

// A volume is rewrapped by a rotation of its own, which must know all the keysets too.
func TestVolumeOfEveryKeysetIsRotated(t *testing.T) {
	c := tenantCluster(t)
	s, app := newTenants(t, c, "tenant", 2, 2), c.Client("app")
	for _, name := range s.names {
		disk := filepath.Join(s.inv.Stores[0].Path, name+".vol")
		check(t, volume.Create(t.Context(), app.Keyset(name), disk, volume.CreateOptions{Size: 1 << 20}))
	}
	s.rotate()
	s.expectPass(t, app, Options{CheckOnly: true}, "left_behind 0/0/2;left_behind 0/0/2;")
	s.expectPass(t, app, Options{}, "clean 2/2/0;clean 2/2/0;")
}

func TestHeaderListIsCheckedForEveryKeyset(t *testing.T) {
	c := tenantCluster(t)
	s, app := newTenants(t, c, "tenant", 2, 4), c.Client("app")
	var list bytes.Buffer
	for _, err := range client.ListHeaders(t.Context(), &list, client.NewDirectory(s.inv.Stores[0].Path), client.RotateOptions{}) {
		check(t, err)
	}
	file := filepath.Join(t.TempDir(), "remote.headers")
	check(t, os.WriteFile(file, list.Bytes(), 0o600))
	s.inv.Stores = []Store{{Name: "remote", Headers: file, Writers: []string{"app"}}}
	c.Rotate("tenant-1")
	s.expectPass(t, app, Options{}, "clean 0/2/0;left_behind 0/0/2;")
}

func TestUnreadableFileIsNoLossOfOtherKeysets(t *testing.T) {
	c := tenantCluster(t)
	s, app := newTenants(t, c, "tenant", 2, 2), c.Client("app")
	c.Create("tenant-2") // has no object
	object, err := os.ReadFile(s.path(0))
	check(t, err)
	check(t, os.WriteFile(s.path(9), object[:10], 0o600))
	if got, _ := s.pass(t, app, Options{}); got != "left_behind 0/1/1;left_behind 0/1/1;left_behind 0/0/1;" {
		t.Fatal(got)
	}
	check(t, os.Remove(s.path(9)))
	_, all := s.pass(t, app, Options{})
	for _, summary := range all {
		if remarks := append(summary.Problems(), summary.Warnings...); len(remarks) > 0 {
			t.Errorf("%s: %q", summary.Keyset, remarks)
		}
	}
}

func TestNewEpochDuringAPassForManyKeysets(t *testing.T) {
	c := tenantCluster(t)
	s := newTenants(t, c, "tenant", 3, 3)
	got, _ := s.pass(t, c.Client("app"), Options{CheckOnly: true, Progress: func(_, _ int, _ string, objects int) {
		if objects == 3 {
			c.Rotate("tenant-1")
		}
	}})
	if got != "clean 0/1/0;failed 0/1/0;clean 0/1/0;" {
		t.Error(got)
	}
}

func TestWatcherFollowsAPattern(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := tenantCluster(t)
		s, file := newTenants(t, c, "tenant", 2, 2), filepath.Join(t.TempDir(), "stores.yaml")
		check(t, os.WriteFile(file, fmt.Appendf(nil, "{version: 1, keyset: tenant-*, stores: [{name: files, path: %q, writers: app}]}", s.inv.Stores[0].Path), 0o600))
		passes := make(chan string, 100)
		w := Watcher{File: file, Client: liveclient.New(c.Client("app")), Interval: time.Hour, Log: slog.New(slog.DiscardHandler),
			OnPass: func(s *Summary) { passes <- fmt.Sprintf("%s@%d+%d ", s.Keyset, s.Epoch, s.Stores[0].Rotated) }}
		ctx, stop := context.WithCancel(t.Context())
		defer time.Sleep(time.Minute)
		defer stop()
		go w.Run(ctx)
		for _, step := range []struct {
			change func(name string)
			name   string
			want   string
		}{
			{func(string) {}, "", "tenant-0@1+0 tenant-1@1+0 "},
			{func(name string) { c.Rotate(name) }, "tenant-1", "tenant-0@1+0 tenant-1@2+1 "},
			{c.Create, "other", ""},
			{c.Create, "tenant-2", ""},
			{func(name string) { c.Rotate(name) }, "tenant-2", "tenant-0@1+0 tenant-1@2+0 tenant-2@2+0 "},
			{c.Create, "tenant-3", ""},
			{func(string) { time.Sleep(time.Hour) }, "", "tenant-0@1+0 tenant-1@2+0 tenant-2@2+0 tenant-3@1+0 "},
		} {
			step.change(step.name)
			time.Sleep(10 * time.Second)
			got := ""
			for len(passes) > 0 {
				got += <-passes
			}
			if got != step.want {
				t.Errorf("after %q: %q, want %q", step.name, got, step.want)
			}
		}
	})
}

func TestHardLinkOutlastsItsPass(t *testing.T) {
	c := tenantCluster(t)
	s, app := newTenants(t, c, "tenant", 1, 1), c.Client("app")
	check(t, os.Link(s.path(0), filepath.Join(t.TempDir(), "snapshot")))
	s.rotate()
	unsent, err := s.inv.RunAll(t.Context(), app, Options{})
	check(t, err)
	all, err := s.inv.RunAll(t.Context(), app, Options{})
	check(t, err)
	all.keepHidden(unsent)
	check(t, all.Send(t.Context(), app))
	_, all = s.pass(t, app, Options{})
	if p := all[0].Problems(); all[0].Stores[0].Verdict != storereport.Clean || len(p) != 1 || !strings.Contains(p[0], "hard links") {
		t.Errorf("%+v: %q", all[0].Stores, p)
	}
}

// BenchmarkManyKeysets compares whole passes over 20,000 files: rotation, check and reports.
// The nodes run in this process, on simulated disks.
func BenchmarkManyKeysets(b *testing.B) {
	const objects = 20_000
	c := tenantCluster(b)
	sides, app := []*tenants{newTenants(b, c, "one", 1, objects), newTenants(b, c, "many", 100, objects)}, c.Client("app")
	var rotating, idle [2]time.Duration
	for b.Loop() {
		for i, s := range sides {
			s.rotate()
			for _, total := range []*time.Duration{&rotating[i], &idle[i]} {
				begun := time.Now()
				if _, all := s.pass(b, app, Options{}); !all.Clean() || len(all) != len(s.names) {
					b.Fatal(all[0].Problems())
				}
				*total += time.Since(begun)
			}
		}
	}
	b.ReportMetric(float64(rotating[1])/float64(rotating[0]), "x-rotating")
	b.ReportMetric(float64(idle[1])/float64(idle[0]), "x-unchanged")
	b.ReportMetric(rotating[0].Seconds()/float64(b.N), "s-rotating-one")
}
