//go:build system

package retirement

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/keysets"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/taetest"
)

// withSpare makes n5 of five nodes a spare.
var withSpare = []taetest.Option{taetest.WithMembers(1, 2, 3, 4), taetest.WithMinThreshold(2)}

func (c *retiring) holding(i int) keysets.Holding {
	h, _ := node.ControlOf(c.Node(i)).Keysets.Holding(c.id)
	return h
}

func (c *retiring) leftover(i int) bool {
	return slices.ContainsFunc(c.Node(i).List(), func(k admin.KeysetInfo) bool { return k.Leftover && k.Epoch == 2 })
}

// spareGame is ordersGame with a spare, under both suites.
func spareGame(t *testing.T, play func(c *retiring, control bool) (won bool), opts ...taetest.Option) {
	t.Parallel()
	for _, control := range []bool{false, true} {
		scenarios.Suites(t, func(t *testing.T, suite ...taetest.Option) {
			c := newRetiring(t, 5, slices.Concat(withSpare, suite, opts)...)
			c.Create("other")
			c.followOrders(false)
			if won := play(c, control); won != control {
				t.Errorf("control %v: the adversary has won: %v", control, won)
			}
		})
	}
}

func (c *retiring) swapOrder() admin.SwapOrder {
	keys := c.Config.MemberKeys()
	return admin.SwapOrder{Swap: admin.Swap{Old: keys[3], New: keys[4], Proposer: keys[1]}, LeaversGone: true}
}

func (c *retiring) beginSwap(i int) error {
	return node.ControlOf(c.Node(i)).Swapper.Begin(c.swapOrder())
}

// swap does what `cluster replace n4 n5` does on all nodes that stay.
func (c *retiring) swap() {
	c.t.Helper()
	c.Stop(4)
	c.all = []int{1, 2, 3, 5}
	for _, i := range c.all {
		c.must(c.beginSwap(i))
	}
	for round, waiting := 0, []string{"begin"}; len(waiting) > 0; round++ {
		if round == 100 {
			c.t.Fatal(waiting)
		}
		waiting = nil
		for _, i := range c.all {
			conn := c.Network.Dial(netsim.Caller{Key: c.Config.Members[i-1].Key, Node: i})
			more, err := node.ControlOf(c.Node(i)).Swapper.Advance(c.t.Context(), conn, c.swapOrder())
			c.must(err)
			waiting = append(waiting, more...)
		}
		time.Sleep(200 * time.Millisecond)
	}
	smaller := *c.Config
	smaller.Members = slices.Delete(slices.Clone(smaller.Members), 3, 4)
	for _, i := range c.all {
		control := node.ControlOf(c.Node(i))
		c.must(control.Keysets.ChangeRoster(smaller.MemberKeys(), func() { control.Roster.Set(&smaller) }))
	}
}

// fallBehind restores n1 from before epoch 3, after all members have destroyed the earlier ones. With
// hidden, no member shows it that epoch.
func (c *retiring) fallBehind(hidden bool) {
	old := c.StoppedCopy(1)
	c.started(c.Node(2).Rotate("default"))
	c.started(c.Node(3).Accept("default", false))
	c.destroyNow(1, c.all...)
	c.destroyNow(2, c.all...)
	if hidden {
		c.claimDeletion(2, 3, 4)
		for _, i := range c.all[1:] {
			c.orderDeletion(atOnce, i)
		}
	}
	time.Sleep(8 * time.Second) // the members have just shown their certificates, as they do every 30 s
	c.Swap(1, old)
	c.restart(1)
	time.Sleep(time.Second) // it learns who has destroyed its epochs
}

// The liar, n4, signs the destruction of every epoch, and all statuses say that the keyset is deleted.
func TestGameLiarMakesLeftover(t *testing.T) {
	t.Parallel()
	ordersGame(t, func(c *retiring, control bool) bool {
		c.orderDeletion(atOnce, 4)
		c.claimDeletion(c.all...)
		if control { // it can sign for another member
			c.orderDeletion(atOnce, 3)
		}
		time.Sleep(time.Minute)
		return slices.ContainsFunc(c.Node(1).List(), func(k admin.KeysetInfo) bool { return k.Leftover })
	})
}

// A replacement that leaves out an epoch loses it. The liar, n3, has signed its destruction.
func TestGameReplacementOmitsLiveKeys(t *testing.T) {
	for name, end := range map[string]func(c *retiring, nodes ...int){
		"epoch":  func(c *retiring, nodes ...int) { c.destroyNow(1, nodes...) },
		"keyset": func(c *retiring, nodes ...int) { c.orderDeletion(atOnce, nodes...) },
	} {
		t.Run(name, func(t *testing.T) {
			spareGame(t, func(c *retiring, control bool) bool {
				end(c, 3)
				if control { // it can sign for another member
					end(c, 2)
				}
				time.Sleep(time.Minute)
				return c.beginSwap(1) == nil
			})
		})
	}
}

func TestGameRestoredNodeOmitsLiveKeyset(t *testing.T) {
	t.Parallel()
	for _, control := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newRetiring(t, 5, withSpare...)
			c.followOrders(false)
			c.fallBehind(false)
			if control { // the members are not asked
				c.claimDeletion(2, 3, 4)
			}
			if !c.leftover(1) {
				t.Fatalf("n1 must not have heard of epoch 3 yet: %+v", c.Node(1).List())
			}
			if omits := c.beginSwap(1) == nil; omits != control {
				t.Errorf("control %v: the replacement leaves out the keyset: %v", control, omits)
			}
			if time.Sleep(time.Minute); c.leftover(1) {
				t.Errorf("control %v: the keyset is leftover although the members have shown the certificate of epoch 3", control)
			}
		})
	}
}

// The operator of n1 keeps its keys. In the control, its wait runs, and ends without the replaced member.
func TestGameReplacementErasesLeftovers(t *testing.T) {
	for name, order := range map[string]orderFunc{"epoch": (*retiring).order, "keyset": (*retiring).orderDeletion} {
		t.Run(name, func(t *testing.T) {
			spareGame(t, func(c *retiring, control bool) bool {
				order(c, afterWait, 2, 3, 4)
				c.wantHolders(followTime, 1)
				if !control {
					order(c, cancellation, 1)
				}
				c.swap()
				c.wantHolders(0, 1)
				time.Sleep(2 * followTime)
				return c.holders() == 0
			})
		})
	}
}

// Two members have deleted the keyset, and the one that gave the third order is lost during its wait.
func TestLeftoverKeysetThatNeedsAnOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newRetiring(t, 5, withSpare...)
		c.followOrders(false)
		c.orderDeletion(atOnce, 2, 3)
		time.Sleep(time.Minute)
		c.swap()
		if time.Sleep(followTime); c.deleted(1) {
			t.Fatal("n1 has followed two deletions")
		}
		c.must(c.keeper(1).Delete(t.Context(), "default", afterWait))
		if d := c.deletion(1); d == nil || d.State != admin.DestructionScheduled {
			t.Errorf("got %v, want a wait that does not need the replaced member", d)
		}
		if time.Sleep(followTime); !c.deleted(1) {
			t.Errorf("n1 still waits: %v", c.deletion(1))
		}
	})
}

func TestGameExposureOmitsLeftovers(t *testing.T) {
	spareGame(t, func(c *retiring, control bool) bool {
		c.orderDeletion(atOnce, 2, 3, 4)
		time.Sleep(time.Minute)
		c.swap()
		if control {
			time.Sleep(followTime)
		}
		e, err := c.backupsOf(1).Exposure(c.t.Context(), "n4")
		c.must(err)
		k := e.Keysets[slices.IndexFunc(e.Keysets, func(k admin.KeysetExposure) bool { return k.Name == "default" })]
		if k.Step.Owed() {
			c.t.Errorf("control %v: got the step %s, want none for the operator", control, k.Step)
		}
		return k.Stage != admin.StageHeld
	})
}

// keysetBackup returns the keyset's files in a node's backup directory.
func (c *retiring) keysetBackup(i int) fstest.MapFS {
	files := c.snapshot(c.backupDisk(i).mounted(), ".")
	maps.DeleteFunc(files, func(name string, _ *fstest.MapFile) bool { return !strings.Contains(name, c.id.String()) })
	return files
}

// A node that may be behind must not list or delete anything.
func TestGameLeftoversChangeBackup(t *testing.T) {
	t.Parallel()
	ordersGame(t, func(c *retiring, control bool) bool {
		time.Sleep(backupPass)
		before := c.shipped(4)
		c.orderDeletion(atOnce, c.all...)
		c.install(4, before, nil)
		restored := c.keysetBackup(4)
		c.restart(4)
		if control { // the node relies on its own state
			_, err := c.Node(4).Serve("default")
			c.must(err)
		}
		time.Sleep(destroyWait / 2)
		if !c.leftover(4) || !c.writer(4).Complete() {
			c.t.Errorf("control %v: leftover: %v, backup: %+v", control, c.leftover(4), c.writer(4).Status())
		}
		same := func(a, b *fstest.MapFile) bool { return bytes.Equal(a.Data, b.Data) }
		return len(restored) == 0 || !maps.EqualFunc(restored, c.keysetBackup(4), same)
	}, withBackups)
}

// If n1 has certified epoch 3, the liar n4 may complete it, and n1 would keep keys beside its tombstone.
func TestGameDeletionIgnoresCertifiedEpoch(t *testing.T) {
	t.Parallel()
	ordersGame(t, func(c *retiring, control bool) bool {
		if control { // n1 cannot certify it
			c.Stop(4)
		} else {
			c.Withhold(4, 4, 1, 2, 3)
		}
		c.started(c.Node(1).Rotate("default"))
		c.started(c.Node(2).Accept("default", false))
		_ = c.keeper(1).Delete(c.t.Context(), "default", atOnce) // refused, except in the control
		return c.deleted(1)
	})
}

// At 2 of 3, only one member still shows the keyset as deleted once the other is restored.
func TestRestoredNodeIsReadyBesideFollower(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newRetiring(t, 3, taetest.WithMetrics())
		c.followOrders(false)
		old := c.StoppedCopy(1)
		c.orderDeletion(atOnce, 1, 2)
		time.Sleep(time.Minute)
		c.Swap(1, old)
		c.restart(1)
		scenarios.OpsOf(t, c.Cluster, 1)
		time.Sleep(time.Minute)
		if problems := c.Node(1).Problems(); !c.leftover(1) || len(problems) > 0 {
			t.Errorf("got %+v and the problems %+v, want a leftover keyset and none", c.Node(1).List(), problems)
		}
	})
}

// At 2 of 3, the member without an order needs both others to show theirs.
func TestFollowerIsReadyWhileAMemberAwaitsRepair(t *testing.T) {
	t.Parallel()
	for orders, ready := range map[int]bool{1: false, 2: true} {
		retiringTest(t, 3, func(c *retiring) {
			c.orderDeletion(afterWait, c.all[:orders]...)
			c.loseEpochs(2, 2, false)
			scenarios.OpsOf(c.t, c.Cluster, 3)
			time.Sleep(time.Minute)
			if problems := c.Node(3).Problems(); (len(problems) == 0) != ready {
				c.t.Errorf("after %d orders: got the problems %+v", orders, problems)
			}
		}, taetest.WithMetrics())
	}
}

// The poll lacks the departed member, so this node's response is not at its index.
func TestOrderForLeftoverKeysetAfterDeparture(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newRetiring(t, 4)
		c.followOrders(false)
		c.orderDeletion(atOnce, 1, 2, 3)
		time.Sleep(time.Minute)
		c.Stop(1)
		c.all = []int{2, 3, 4}
		smaller, control := *c.Config, node.ControlOf(c.Node(4))
		smaller.Members = smaller.Members[1:]
		c.must(control.Keysets.ChangeRoster(smaller.MemberKeys(), func() { control.Roster.Set(&smaller) }))
		c.orderDeletion(afterWait, 4)
		c.wantHolders(followTime, 0)
	})
}

// No member confirms a leftover keyset, so its node stays a copy until it erases that. Only another copy can have
// missed a cancellation.
func TestRestartBesideALeftoverKeysetHoldsNoDeletion(t *testing.T) {
	t.Parallel()
	for copiedAgain, want := range map[bool]admin.DestructionState{false: admin.DestructionScheduled, true: admin.DestructionHeld} {
		retiringTest(t, 4, func(c *retiring) {
			c.Create("other")
			old := c.StoppedCopy(1)
			c.orderDeletion(atOnce, 2, 3, 4)
			c.Swap(1, old)
			time.Sleep(time.Minute)
			c.must(c.keeper(1).Delete(c.t.Context(), "other", afterWait))

			if copiedAgain {
				c.Swap(1, c.StoppedCopy(1))
			}
			c.restart(1)
			time.Sleep(time.Minute)

			if isCopy, err := store.Restored(c.sealer(1)); !isCopy || err != nil || !c.leftover(1) {
				t.Errorf("counts as a copy: %v, %v; leftover: %v; want both", isCopy, err, c.leftover(1))
			}
			list := c.Node(1).List()
			other := list[slices.IndexFunc(list, func(k admin.KeysetInfo) bool { return k.Name == "other" })]
			if other.Deletion == nil || other.Deletion.State != want {
				t.Errorf("copied again: %v; the deletion is %v, want it %s", copiedAgain, other.Deletion, want)
			}
		})
	}
}
