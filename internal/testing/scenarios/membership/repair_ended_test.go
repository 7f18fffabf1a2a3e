//go:build system

package membership

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/taetest"
)

const nothingToRepair = "nothing to repair: no other node has a keyset of this name with this node as a member"

// A node loses its files, also those of a keyset that was given up. A repair of that name
// forgets them, but not while another node that could know the keyset is down.
func TestRepairOfAborted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 3, 2)
		abortedKeyset(t, c, "orders")
		c.Lose(t, 3)
		c.Stop(2)
		if _, err := c.Node(3).Repair("orders"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if states := c.StatesOf(3, "orders"); len(states) != 2 || !strings.HasPrefix(states[0], "damaged") || !strings.HasPrefix(states[1], "repairing") {
			t.Errorf("without node 2: %q", states)
		}
		c.Start(2)
		time.Sleep(time.Minute)
		if states := c.StatesOf(3, "orders"); !slices.Equal(states, []string{nothingToRepair}) {
			t.Errorf("with node 2: %q", states)
		}
		time.Sleep(time.Hour)
		if states := c.StatesOf(3, "orders"); len(states) > 0 {
			t.Errorf("an hour later: %q", states)
		}
		if _, err := c.Node(3).Repair("default"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if list := c.Node(3).List(); len(list) != 1 || !list[0].Serving {
			t.Errorf("%+v", list)
		}
	})
}

// abortedKeyset creates a keyset and has all nodes give it up.
func abortedKeyset(t *testing.T, c *scenarios.Cluster, name string) {
	t.Helper()
	c.Stop(2)
	if _, err := c.Node(1).Create(scenarios.NewKeyset(name)); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Second)
	if _, err := c.Node(1).Abort(name); err != nil {
		t.Fatal(err)
	}
	c.Start(2)
	time.Sleep(time.Minute)
	for i := 1; i <= c.N; i++ {
		if states := c.StatesOf(i, name); !slices.Equal(states, []string{"abandoned"}) {
			t.Fatalf("node %d: %q", i, states)
		}
	}
}

// A keyset was made after another one of its name had been given up. A node that lost the
// files of both gets the keys of the one, and forgets the other.
func TestRepairBesideAborted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 3, 2, taetest.WithoutKeyset())
		abortedKeyset(t, c, "default")
		c.Create("default")
		c.Lose(t, 3)
		if _, err := c.Node(3).Repair("default"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if states := c.StatesOf(3, "default"); !slices.Equal(states, []string{"active"}) {
			t.Errorf("%q", states)
		}
	})
}

// All nodes lose their files. None may take the others' silence for the end of the keyset:
// there are backups.
func TestRepairWhenAllLost(t *testing.T) {
	scenarios.Suites(t, func(t *testing.T, opts ...taetest.Option) {
		c := scenarios.NewCluster(t, 3, 2, opts...)
		for i := 1; i <= 3; i++ {
			c.Lose(t, i)
		}
		for i := 1; i <= 3; i++ {
			if _, err := c.Node(i).Repair("default"); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		for i := 1; i <= 3; i++ {
			if states := c.StatesOf(i, "default"); len(states) != 2 || !strings.HasPrefix(states[0], "damaged") {
				t.Errorf("node %d: %q", i, states)
			}
		}
	})
}

// A node has left a keyset and loses the file that says so. It forgets the file, and can
// join again.
func TestRepairAfterLeaving(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 4, 2, taetest.WithTAE3(), taetest.WithMinThreshold(2))
		c.Reshare("default", 2, 1, 2, 3)
		time.Sleep(time.Minute)
		c.Lose(t, 4)
		if _, err := c.Node(4).Repair("default"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if states := c.StatesOf(4, "default"); !slices.Equal(states, []string{nothingToRepair}) {
			t.Errorf("%q", states)
		}
		c.Reshare("default", 2, 1, 2, 3, 4)
	})
}

// A repair of a mistyped name ends by itself, or by the operator's order while a node that
// might know the name is down.
func TestRepairMistyped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 3, 2)
		repair := func(want string) {
			t.Helper()
			if _, err := c.Node(1).Repair("defualt"); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			if states := c.StatesOf(1, "defualt"); len(states) != 1 || !strings.HasPrefix(states[0], want) {
				t.Errorf("%q", states)
			}
		}
		repair(nothingToRepair)
		c.Stop(3)
		repair("repairing")
		if _, err := c.Node(1).Abort("defualt"); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Minute)
		if i := slices.IndexFunc(c.Node(1).List(), func(k node.KeysetInfo) bool { return k.Name == "defualt" }); i >= 0 {
			t.Error("the repair goes on")
		}
	})
}

// A node loses the keys of an epoch, and is replaced before it has them back. Its status
// names the repair as the remedy, so the repair must be possible, and forget the epoch.
func TestRepairAfterReplacement(t *testing.T) {
	for name, epochs := range map[string][]uint16{"one epoch": {1}, "the newest": {2}, "both": {1, 2}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, _ := replaceCluster(t)
				loseEpochs(t, c, 3, epochs...)
				c.Replace(t, 1, 3, 4, 2, 4)
				c.Serves(t, 2, 2, 1, 2, 4)
				time.Sleep(time.Minute)
				if _, err := c.Node(3).Repair("default"); err != nil {
					t.Error(err)
				}
				time.Sleep(time.Minute)
				states := c.StatesOf(3, "default")
				if slices.ContainsFunc(states, func(s string) bool { return strings.HasPrefix(s, "damaged") }) {
					t.Errorf("%q", states)
				}
			})
		})
	}
}

// The file of an epoch that all have destroyed is lost at a node that has left the keyset. Nobody
// has a use for it.
func TestRepairOfDestroyedAfterLeaving(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := replaceCluster(t)
		c.Destroy(t, 1, 1, 2, 3)
		time.Sleep(time.Minute)
		c.Replace(t, 1, 3, 4, 2, 4)
		time.Sleep(time.Minute)
		loseEpochs(t, c, 3, 1)
		time.Sleep(time.Minute)
		if !damagedAt(c, 3, "default") {
			t.Errorf("nothing is lost: %q", c.StatesOf(3, "default"))
		}
		if _, err := c.Node(3).Repair("default"); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Minute)
		if damagedAt(c, 3, "default") {
			t.Errorf("%q", c.StatesOf(3, "default"))
		}
	})
}

// loseEpochs removes the files of epochs from the disk of a node.
func loseEpochs(t *testing.T, c *scenarios.Cluster, i int, epochs ...uint16) {
	t.Helper()
	c.Stop(i)
	for _, epoch := range epochs {
		names, err := c.Disk(i).List("keysets")
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			if strings.Contains(name, fmt.Sprintf("-%d-", epoch)) {
				if err := c.Disk(i).Remove("keysets/" + name); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	c.Start(i)
}

// A node left a keyset, and has lost the file of another one of that name that was given up.
func TestRepairOfAbortedBesideLeft(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 4, 2, taetest.WithTAE3(), taetest.WithoutKeyset(), taetest.WithMinThreshold(2))
		abortedKeyset(t, c, "default")
		old, _ := c.Disk(4).List("keysets")
		c.Create("default")
		c.Reshare("default", 2, 1, 2, 3)
		time.Sleep(time.Minute)
		c.Stop(4)
		if err := c.Disk(4).Remove("keysets/" + old[0]); err != nil {
			t.Fatal(err)
		}
		c.Start(4)
		if _, err := c.Node(4).Repair("default"); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Minute)
		if damagedAt(c, 4, "default") {
			t.Errorf("%q", c.StatesOf(4, "default"))
		}
	})
}

// A node that nobody reaches any more may know a keyset that was given up. A repair beside it says
// why the lost file stays.
func TestRepairSaysWhatStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 4, 2, taetest.WithoutKeyset())
		c.Stop(4) // for good
		if _, err := c.Node(1).Create(scenarios.NewKeyset("orders")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if _, err := c.Node(1).Abort("orders"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if _, err := c.Node(1).Create(scenarios.NewKeyset("orders", 1, 2, 3)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		for i := 2; i <= 3; i++ {
			if _, err := c.Node(i).Accept("orders", false); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		c.Lose(t, 3)
		if _, err := c.Node(3).Repair("orders"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		states := c.StatesOf(3, "orders")
		if damagedAt(c, 3, "orders") && !slices.ContainsFunc(states, func(s string) bool { return strings.HasPrefix(s, "repairing: ") }) {
			t.Errorf("the repair is over: %q", states)
		}
	})
}

// damagedAt reports whether a node has lost a file of the keyset.
func damagedAt(c *scenarios.Cluster, i int, name string) bool {
	return slices.ContainsFunc(c.StatesOf(i, name), func(s string) bool { return strings.HasPrefix(s, "damaged") })
}

// A member that has destroyed an epoch does not get its keys back, although others still
// hold them. Otherwise somebody who steals its node key later could get them too.
func TestRepairOfDestroyed(t *testing.T) {
	t.Parallel()
	scenarios.Suites(t, func(t *testing.T, opts ...taetest.Option) {
		c := scenarios.NewCluster(t, 5, 3, append(opts, taetest.WithMinEpochAge(24*time.Hour))...)
		if _, err := c.Node(1).Rotate("default"); err != nil {
			t.Fatal(err)
		}
		for i := 2; i <= 5; i++ {
			for !c.Accept(i, "default", 1) || c.EpochState(i, "default", 2) == "" {
				time.Sleep(5 * time.Millisecond)
			}
		}
		for i := 1; i <= 5; i++ {
			if err := c.AwaitEpoch(i, "default", 2, time.Minute); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := c.Node(5).Destroy("default", 1); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		c.Lose(t, 5)
		if _, err := c.Node(5).Repair("default"); err != nil {
			t.Fatal(err)
		}
		if err := c.AwaitEpoch(5, "default", 2, time.Minute); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if got := c.EpochState(5, "default", 1); strings.HasPrefix(got, "retired") {
			t.Errorf("node 5 has destroyed epoch 1 and holds it again: %q", got)
		}
	})
}
