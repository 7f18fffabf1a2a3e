//go:build system

package keysets

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/taetest"
)

// A node is restored from a backup that was made before an epoch, or while it was made,
// and has seen the epoch's certificate. It must not encrypt under the older epoch any
// more. Otherwise it and one liar would be enough for a client that has not heard of the
// new epoch. A repair gives the node the keys.
func TestStaleNodeStopsEncrypting(t *testing.T) {
	t.Parallel()
	scenarios.Suites(t, func(t *testing.T, opts ...taetest.Option) {
		for _, middle := range []bool{false, true} {
			staleNode(t, middle, opts...)
		}
	})
}

func staleNode(t *testing.T, middle bool, opts ...taetest.Option) {
	c := scenarios.NewCluster(t, 4, 2, append(opts, taetest.WithMinEpochAge(24*time.Hour))...)
	k := c.Client("app").Keyset("default")
	scenarios.MustSeal(t, k)
	snapshot := func(i int) func() {
		c.Stop(i)
		d := c.Disk(i).Restart(1)
		c.Start(i)
		return func() {
			c.Stop(i)
			c.ReplaceDisk(i, d)
		}
	}
	liar := snapshot(4) // stands for one that answers as it likes
	stale := snapshot(3)
	next, err := c.Node(1).Rotate("default")
	if err != nil {
		t.Fatal(err)
	}
	accept := func(i int) {
		for !c.Accept(i, "default", next.Attempt) || c.EpochState(i, "default", 2) == "" {
			time.Sleep(5 * time.Millisecond)
		}
	}
	accept(3)
	if middle {
		time.Sleep(time.Second)
		stale = snapshot(3)
	}
	accept(2)
	accept(4)
	for i := 1; i <= 4; i++ {
		if err := c.AwaitEpoch(i, "default", 2, time.Minute); err != nil {
			t.Fatal(err)
		}
	}
	stale()
	c.Start(3)
	time.Sleep(2 * time.Minute)
	if c.EpochState(3, "default", 2) == "active" {
		return // it has caught up by itself
	}
	liar()
	c.Network.Partition([]int{4}, []int{1, 2, 3})
	c.Start(4)
	c.Network.Crash(1)
	c.Network.Crash(2)
	if object, err := k.Encrypt(t.Context(), []byte("m"), nil); err == nil {
		t.Errorf("middle %v: node 3 has seen epoch 2, and a client encrypts under epoch %d", middle, scenarios.EpochOfObject(t, object))
	} else if !errors.Is(err, client.ErrQuorum) {
		t.Errorf("got %v", err)
	}
	c.Network.Heal()
	for i := 1; i <= 2; i++ {
		c.Stop(i)
		c.Start(i)
	}
	if _, err := c.Node(3).Repair("default"); err != nil {
		t.Fatal(err)
	}
	if err := c.AwaitEpoch(3, "default", 2, time.Minute); err != nil {
		t.Error(err)
	}
	time.Sleep(10 * time.Second)
	for _, l := range c.Node(3).List() {
		if strings.HasPrefix(l.State, "damaged") || strings.HasPrefix(l.State, "repairing") {
			t.Errorf("after the repair: epoch %d: %s", l.Epoch, l.State)
		}
	}
}

// An operator has closed an epoch. It stays closed when the node loses the keys and gets
// them back, by repair or from a backup that was made before.
func TestClosedEpochComesBackClosed(t *testing.T) {
	t.Parallel()
	scenarios.Suites(t, func(t *testing.T, opts ...taetest.Option) {
		for _, restore := range []bool{false, true} {
			c := scenarios.NewCluster(t, 3, 2, opts...)
			epochTwo(t, c)
			backup := c.Backup(t, 3, false)
			if _, err := c.Node(3).CloseEpoch("default", 1, false); err != nil {
				t.Fatal(err)
			}
			c.Lose(t, 3)
			if restore {
				c.Stop(3)
				c.WriteIdentity(t, 3)
				if _, err := c.Restore(3, backup, true); err != nil {
					t.Fatal(err)
				}
				c.Start(3)
			} else if _, err := c.Node(3).Repair("default"); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			if state := c.EpochState(3, "default", 1); state != "closed" {
				t.Errorf("restored %v: epoch 1 is %q", restore, state)
			}
		}
	})
}

// A node that has lost the file of the active epoch must not take the epoch before it for
// the active one. Otherwise it and one liar would be enough for a client that has not
// heard of the new epoch to go on encrypting under retired keys.
func TestLostActiveEpoch(t *testing.T) {
	t.Parallel()
	scenarios.Suites(t, func(t *testing.T, opts ...taetest.Option) {
		c := scenarios.NewCluster(t, 3, 2, opts...)
		k := c.Client("app").Keyset("default")
		scenarios.MustSeal(t, k)
		for i := 2; i <= 3; i++ { // node 3 stands for the liar
			c.Stop(i)
		}
		old := c.Disk(3).Restart(1)
		c.Start(2)
		c.Start(3)
		epoch := c.CertificateAt(t, 1, "default").Epoch
		c.Rotate("default")
		c.Stop(2)
		id := c.CertificateAt(t, 1, "default").Keyset
		if err := c.Disk(2).Remove("keysets/" + id.String() + "-2-1.keys"); err != nil {
			t.Fatal(err)
		}
		c.Start(2)
		c.Stop(3)
		c.ReplaceDisk(3, old)
		c.Network.Partition([]int{3}, []int{1, 2})
		c.Start(3)
		time.Sleep(time.Minute)
		c.Network.Crash(1)
		if object, err := k.Encrypt(t.Context(), []byte("m"), nil); err == nil {
			t.Errorf("node 2 knows that there is an epoch after %d, and a client encrypts under epoch %d", epoch, scenarios.EpochOfObject(t, object))
		} else if !errors.Is(err, client.ErrQuorum) {
			t.Errorf("got %v", err)
		}
		for _, l := range c.Node(2).List() {
			if l.Serving {
				t.Errorf("node 2: epoch %d is %s", l.Epoch, l.State)
			}
		}
	})
}

// For some seconds a node can neither read nor write its files, at any step of making an
// epoch. It serves again by itself soon afterwards, and loses nothing.
func TestBrokenDiskPasses(t *testing.T) {
	t.Parallel()
	steps := []int{1, 8, 32}
	if everyStep := testtier.Pick(t, false, true); everyStep {
		steps = steps[:0]
		for step := 1; step <= 32; step++ {
			steps = append(steps, step)
		}
	}
	was := map[string]int{} // what the node said meanwhile
	for _, step := range steps {
		synctest.Test(t, func(t *testing.T) {
			c := scenarios.NewCluster(t, 3, 2)
			object := scenarios.MustSeal(t, c.Client("app").Keyset("default"))
			if _, err := c.Node(1).Rotate("default"); err != nil {
				t.Fatal(err)
			}
			for from := c.Disk(2).Steps(); c.Disk(2).Steps() < from+step; {
				if time.Sleep(10 * time.Microsecond); c.EpochState(2, "default", 2) == "active" {
					break
				}
			}
			c.Disk(2).Break(syscall.EMFILE)
			time.Sleep(10 * time.Second)
			for _, k := range c.Node(2).List() {
				word, _, _ := strings.Cut(k.State, ":")
				was[fmt.Sprintf("epoch %d %s", k.Epoch, word)]++
			}
			c.Disk(2).Break(nil)
			if err := c.AwaitEpoch(2, "default", 2, 5*time.Second); err != nil {
				t.Errorf("step %d: %v: %+v", step, err, c.Node(2).List())
			}
			c.Stop(2)
			c.Start(2)
			c.OnlyWith(t, object, 2, 1)
		})
	}
	if was["epoch 2 damaged"] == 0 || was["epoch 2 active"] == 0 {
		t.Errorf("the disk did not break at both ends of the making: %v", was)
	}
}
