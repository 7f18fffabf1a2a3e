//go:build system

package retirement

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/backupdir"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/testing/clusterstate"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/taetest"
)

func TestNoKeysetIsLeftoverInAdviceWhileItLives(t *testing.T) {
	t.Parallel()
	for _, deleted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newRetiring(t, 5, withSpare...)
			c.followOrders(false)
			c.fallBehind(deleted)
			if !c.leftover(1) {
				t.Fatalf("n1 must not have heard of epoch 3 yet: %+v", c.Node(1).List())
			}
			node.ControlOf(c.Node(1)).Backups.AskMembers(t.Context(), time.Second) // as for the status of doctor
			if got := c.leftover(1); got != deleted {
				t.Errorf("deleted: %t, but leftover: %t", deleted, got)
			}
		})
	}
}

// holdByRead has a client read the closed epoch, and waits for the holds.
func (c *retiring) holdByRead() {
	c.t.Helper()
	if _, err := c.Client("app").Keyset("default").Decrypt(c.t.Context(), c.object, nil); err == nil {
		c.t.Fatal("an object of a closed epoch decrypts")
	}
	time.Sleep(time.Minute)
	c.wantState(1, admin.DestructionHeld, "used by client app")
}

func TestRestartEndsOnlyTheHoldOfARead(t *testing.T) {
	t.Parallel()
	retiringTest(t, 3, func(c *retiring) {
		restart := func(i int, after time.Duration) error {
			return c.keeper(i).Schedule(c.t.Context(), "default", 1, admin.Erasure{After: after, Restart: true})
		}
		if restart(1, destroyWait) == nil {
			c.t.Error("it has begun a wait that nobody had ordered")
		}
		c.schedule()
		if restart(1, destroyWait) == nil {
			c.t.Error("it has restarted a running wait")
		}

		ordered := time.Now().Add(-time.Duration(c.destruction(1).OrderedSeconds) * time.Second)
		c.holdByRead()
		if got := c.destruction(1).HeldWaitOrdered; got.Sub(ordered).Abs() > time.Second {
			c.t.Errorf("the held wait began at %v, want %v", got, ordered)
		}
		c.order(admin.Erasure{Cancel: true}, 3)
		if restart(3, destroyWait) == nil || c.destruction(3).HeldWaitSeconds != 0 {
			c.t.Errorf("it has ended a cancellation: %v", c.destruction(3))
		}

		c.restart(1) // the stored hold is still that of a read
		time.Sleep(time.Minute)
		c.must(restart(1, time.Second))
		c.must(restart(2, 2*destroyWait))
		if first, second := c.destruction(1).WaitSeconds, c.destruction(2).WaitSeconds; first != destroyWait.Seconds() || second != 2*first {
			c.t.Errorf("got waits of %v s and %v s, want the held one and twice that", first, second)
		}
	})
}

func TestRestartedWaitStaysUnattended(t *testing.T) {
	t.Parallel()
	retiringTest(t, 3, func(c *retiring) {
		c.report(cleanReport("billing"))
		c.holdByRead()
		c.order(admin.Erasure{After: destroyWait, Restart: true}, c.all...)

		c.wantHolders(2*destroyWait, 3) // no report has followed the wait
		c.report(cleanReport("billing"))
		c.wantHolders(time.Minute, 0)
	}, unattended)
}

// holdRestoredByRead closes epoch 1 without ordering its destruction. A read then follows a restore of all nodes,
// which has left them this task.
func (c *retiring) holdRestoredByRead(task store.Pending) {
	c.t.Helper()
	for _, i := range c.all {
		c.mustAct(node.ControlOf(c.Node(i)).Keysets.CloseEpoch("default", 1, false))
	}
	time.Sleep(backupPass)
	c.restoreAll(map[int]*backupdir.Copy{1: c.shipped(1), 2: c.shipped(2), 3: c.shipped(3)})
	if task == store.HoldRetired {
		c.offline(func(i int) { c.must(store.MarkRestored(c.Disk(i), task)) })
	}
	time.Sleep(time.Minute)
	c.holdByRead()
}

func TestRestartBeginsNoDestruction(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.holdRestoredByRead(store.HoldRetired)
		offered := c.Node(1).List()[0].HeldByRead()
		err := c.keeper(1).Schedule(c.t.Context(), "default", 1, admin.Erasure{After: destroyWait, Restart: true})
		if offered || err == nil {
			c.t.Errorf("offered: %t; got %v and %v, want the hold to stay", offered, err, c.destruction(1))
		}
	})
}

// A backup has no unattended waits.
func TestRestartAfterARestoreIsUnattended(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.holdRestoredByRead(store.RestartWaits)
		c.order(admin.Erasure{After: destroyWait, Restart: true}, 1)
		if d := c.destruction(1); !d.Unattended || d.WaitSeconds == 0 {
			c.t.Errorf("got %+v, want an unattended wait", d)
		}
	}, unattended)
}

func TestPendingDestructionIsDated(t *testing.T) {
	t.Parallel()
	retiringTest(t, 3, func(c *retiring) {
		want := func(since time.Time) {
			c.t.Helper()
			time.Sleep(2 * time.Minute)
			c.wantState(1, admin.DestructionPending, "")
			if got := c.destruction(1).PendingSince; got.Sub(since).Abs() > 5*time.Second {
				c.t.Errorf("got %v, want %v", got, since)
			}
		}
		want(time.Time{})

		cleanAt := time.Now()
		c.report(cleanReport("billing"))
		c.wantState(1, admin.DestructionDraining, "")
		c.restart(1)
		want(cleanAt)

		c.report(cleanReport("billing"))
		failed := cleanReport("billing")
		failed.Stores[0].Verdict = storereport.Failed
		failedAt := time.Now()
		c.report(failed)
		want(failedAt)
	}, unattended, scenarios.WithState(func(s *clusterstate.State) { s.Rotation.CloseAfter = new(config.Duration(time.Hour)) }))
}

func TestFollowerRaisesNoAlertOnRotation(t *testing.T) {
	t.Parallel()
	for operators, follows := range map[int]bool{2: false, 3: true} {
		retiringTest(t, 4, func(c *retiring) {
			c.orderDeletion(afterWait, c.all[:operators]...)
			c.followOrders(false)
			ops := scenarios.OpsOf(c.t, c.Cluster, 4)
			time.Sleep(time.Minute)

			_, metrics := ops("/metrics")
			for _, series := range []string{`tae_destructions{keyset="default"`, `tae_active_epoch_age_seconds{keyset="default"`} {
				if strings.Contains(metrics, series) == follows {
					c.t.Errorf("after %d orders: %s is there: %t", operators, series, follows)
				}
			}
			if got := c.Node(4).List()[0].AwaitsDeletion(); got != follows {
				c.t.Errorf("after %d orders: epoch 1 awaits the deletion: %t", operators, got)
			}
		}, taetest.WithMetrics(), unattended)
	}
}

func TestHeldEpochOfKeysetOutOfUse(t *testing.T) {
	t.Parallel()
	read := (*retiring).holdByRead
	move := func(c *retiring) { c.holdAsCopied(1) }
	keep := func(*retiring) {}
	disable := func(c *retiring) { c.must(c.keeper(1).SetDisabled("default", true)) }
	order := func(c *retiring) { c.orderDeletion(afterWait, c.all...) }
	cancel := func(c *retiring) {
		order(c)
		c.orderDeletion(admin.Erasure{Cancel: true}, c.all...)
	}
	for name, test := range map[string]struct {
		hold, then       func(c *retiring)
		held, precaution bool
	}{
		"read":                     {read, keep, true, false},
		"read, disabled":           {read, disable, false, false},
		"read, deleted":            {read, order, false, false},
		"read, deletion cancelled": {read, cancel, true, false},
		"move, disabled":           {move, disable, true, true},
		"move, deleted":            {move, order, false, false},
		"move, deletion cancelled": {move, cancel, true, true},
	} {
		retiringTest(t, 3, func(c *retiring) {
			c.schedule()
			test.hold(c)
			test.then(c)
			_, metrics := scenarios.OpsOf(c.t, c.Cluster, 1)("/metrics")
			held := strings.Contains(metrics, `tae_destructions{keyset="default",state="held"} 1`)
			precaution := strings.Contains(metrics, `tae_precautionary_holds{keyset="default"} 1`)
			if held != test.held || precaution != test.precaution {
				c.t.Errorf("%s: a hold counts: %t; a precaution counts: %t", name, held, precaution)
			}
		}, taetest.WithMetrics())
	}
}

func TestUploadThatOutlivesItsEpochIsNoRead(t *testing.T) {
	t.Parallel()
	retiringTest(t, 3, func(c *retiring) {
		alarms := func() (count int) {
			for _, i := range c.all {
				if slices.ContainsFunc(c.Node(i).List(), func(k admin.KeysetInfo) bool { return len(k.ErasedReads) > 0 }) {
					count++
				}
			}
			return count
		}

		var object bytes.Buffer
		upload := c.Client("app").Keyset("default").EncryptWriter(c.t.Context(), &object, nil)
		_, err := upload.Write(make([]byte, 3<<20))
		c.must(err)
		c.Rotate("default")
		c.destroyNow(2, c.all...)
		time.Sleep(time.Minute)
		err = upload.Close()
		if !errors.Is(err, client.ErrEpoch) || alarms() != 0 {
			c.t.Fatalf("got %v and %d alarms, want a failure and none", err, alarms())
		}

		// A reader only asks for the epoch's certificate.
		_, err = c.Client("app").Keyset("default").DecryptReader(c.t.Context(), &object, nil)
		if err == nil || alarms() < 2 {
			c.t.Errorf("a read: got %v and %d alarms", err, alarms())
		}
	}, taetest.WithModes("sealed", "layered"))
}
