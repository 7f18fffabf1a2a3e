//go:build system

package retirement

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/backupdir"
	"github.com/tae/tae/internal/node/retire"
	"github.com/tae/tae/internal/node/usage"
	"github.com/tae/tae/internal/testing/scenarios"
)

func (c *retiring) review(i int) admin.Review {
	c.t.Helper()
	r, err := c.keeper(i).Review(c.t.Context(), "default")
	c.must(err)
	return r
}

func (c *retiring) acknowledge(nodes ...int) {
	c.t.Helper()
	for _, i := range nodes {
		c.must(c.keeper(i).Acknowledge("default", c.review(i).Precautions))
	}
}

// move starts a node from a copy of its directory.
func (c *retiring) move(i int) {
	c.Swap(i, c.StoppedCopy(i))
	time.Sleep(30 * time.Second)
}

// holdAsCopied gives nodes the holds that releases up to 0.18.0 have stored after a move.
func (c *retiring) holdAsCopied(nodes ...int) {
	const hold = `"hold":"the node directory was restored, copied, or used by an earlier version",`
	c.offline(func(i int) {
		if slices.Contains(nodes, i) {
			c.editFile(i, retire.ScheduleFile, `"after_ns"`, hold+`"after_ns"`)
		}
	})
}

func TestAcknowledgingAMoveRestartsTheCycle(t *testing.T) {
	t.Parallel()
	retiringTest(t, 3, func(c *retiring) {
		c.report(cleanReport("billing"))
		c.holdAsCopied(3)
		c.move(3)
		c.cycle(cleanReport("billing"))
		c.wantHolders(time.Minute, 3)
		r := c.review(3)
		if len(r.Holds) != 1 || r.Holds[0].Wait != destroyWait || !slices.Equal(r.Uncovered, []uint16{1, 2}) || !c.destruction(3).Precautionary {
			c.t.Fatalf("got %+v, want the hold of epoch 1 and two uncovered epochs", r)
		}
		if r := c.review(1); !r.Empty() || !slices.Equal(r.Elsewhere, []string{"n3"}) {
			c.t.Fatalf("at n1: got %+v, want only a reference to n3", r)
		}

		c.acknowledge(c.all...)
		c.report(cleanReport("billing"))
		c.wantState(3, admin.DestructionScheduled, "") // its own wait is not skipped
		c.cycle(cleanReport("billing"))
		c.wantHolders(time.Minute, 0)

		// The epoch that was active during the move needs no second command, even after a crash.
		c.offline(func(int) {})
		next := cleanReport("billing")
		next.Epoch = c.Rotate("default")
		c.cycle(next)
		c.awaitQuietErasure(2)
	}, unattended)
}

// The read is refused after the operator has seen the hold. In the control it never reaches a node.
func TestGameReadDuringPrecautionaryHold(t *testing.T) {
	t.Parallel()
	lossGame(t, 3, func(c *retiring, control bool) {
		c.schedule()
		shown := map[int]admin.Precautions{}
		c.holdAsCopied(c.all...)
		for _, i := range c.all {
			shown[i] = c.review(i).Precautions
		}
		if !control {
			c.Opens(c.t, c.object)
		}
		for _, i := range c.all {
			c.must(c.keeper(i).Acknowledge("default", shown[i]))
		}
		time.Sleep(2 * destroyWait)
	})
}

func TestPrecautionaryHoldSaysThatReadsFailOnlyAfterOne(t *testing.T) {
	t.Parallel()
	retiringTest(t, 3, func(c *retiring) {
		readsFail := func() bool {
			u, err := c.keeper(3).AskUsage(c.t.Context(), "default")
			c.must(err)
			return slices.ContainsFunc(u.Obstacles, func(o admin.Obstacle) bool {
				return slices.Contains(o.Members, "n3") && strings.Contains(o.Reason, admin.ReadsFail)
			})
		}
		c.Opens(c.t, c.object) // before the wait, so it does not count
		time.Sleep(time.Minute)
		c.schedule()
		c.holdAsCopied(3)
		if time.Sleep(time.Minute); readsFail() {
			c.t.Error("no read was refused")
		}
		c.Opens(c.t, c.object)
		time.Sleep(time.Minute)
		c.wantState(3, admin.DestructionHeld, "used by client app")
		if r := c.review(3); !readsFail() || len(r.Holds) > 0 || len(r.Left) == 0 || c.destruction(3).Precautionary {
			c.t.Errorf("got %+v, want the hold of a read", r)
		}
	})
}

func TestAcknowledgementLeavesOtherHolds(t *testing.T) {
	t.Parallel()
	retiringTest(t, 3, func(c *retiring) {
		c.order(admin.Erasure{Cancel: true}, 3)
		c.must(c.keeper(3).Delete(c.t.Context(), "default", admin.Erasure{After: destroyWait}))
		c.move(3)
		r := c.review(3)
		if len(r.Holds) > 0 || r.Deletion == nil || r.Deletion.State != admin.DestructionHeld {
			c.t.Errorf("got %+v, want no hold to acknowledge, and a held deletion", r)
		}
		for _, hold := range []admin.Hold{{Epoch: 1, Reason: c.destruction(3).Reason}, {Epoch: usage.AllEpochs, Reason: r.Deletion.Reason}} {
			if err := c.keeper(3).Acknowledge("default", admin.Precautions{Holds: []admin.Hold{hold}}); err == nil {
				c.t.Errorf("%+v was acknowledged", hold)
			}
		}
	})
}

func TestAcknowledgingRemovedWriters(t *testing.T) {
	t.Parallel()
	retiringTest(t, 3, func(c *retiring) {
		c.acknowledge(c.all...) // billing is still a client
		c.report(cleanReport())
		c.wantState(1, admin.DestructionBlocked, "billing")
		c.removeClient("billing")
		if r := c.review(1); !slices.Equal(r.RemovedWriters, []string{"billing"}) {
			c.t.Fatalf("got %+v, want the writer billing", r)
		}
		c.acknowledge(c.all...)
		c.offline(func(int) {}) // which makes it a client again
		c.cycle(cleanReport())
		c.wantHolders(time.Minute, 0)

		scenarios.MustSeal(c.t, c.Client("billing").Keyset("default"))
		next := cleanReport()
		next.Epoch = c.Rotate("default")
		c.report(next)
		if d := c.Node(1).List()[1].Destruction; d == nil || !strings.Contains(d.Reason, "billing") {
			c.t.Errorf("after it has written again: got %v, want it unaccounted for", d)
		}
	}, unattended)
}

func TestAcknowledgingAFullRestore(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.report(cleanReport("billing"))
		c.restoreAll(map[int]*backupdir.Copy{1: c.shipped(1), 2: c.shipped(2), 3: c.shipped(3)})
		time.Sleep(time.Minute)
		for _, i := range c.all {
			c.must(c.writer(i).Confirm(c.shipped(i).Node.Code))
		}
		c.cycle(cleanReport("billing"))
		c.wantState(1, admin.DestructionPostponed, "writers are unknown")
		c.acknowledge(c.all...)
		c.wantHolders(time.Minute, 0)
		c.wantFiles(1, "1 archived", "2 live")
	}, unattended)
}

func TestAcknowledgingARestoreLeavesEarlierHolds(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.order(admin.Erasure{Cancel: true}, 3)
		cancelled := c.destruction(3).Reason
		time.Sleep(backupPass)
		c.restoreAll(map[int]*backupdir.Copy{1: c.shipped(1), 2: c.shipped(2), 3: c.shipped(3)})
		time.Sleep(time.Minute)
		c.acknowledge(c.all...)
		c.wantState(3, admin.DestructionHeld, cancelled)
	})
}

func TestRecallRestartsTheWaitWithAnArchive(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.eraseEverywhere()
		_, err := c.Node(1).Rotate("default")
		c.must(err)
		time.Sleep(time.Minute)
		c.must(c.keeper(1).Schedule(c.t.Context(), "default", 2, admin.Erasure{After: destroyWait, WithoutBackup: true}))
		c.recall(1)
		c.must(c.backupsOf(1).CancelRecall("default", 0))

		c.backupDisk(1).mounted().Break(syscall.EIO)
		time.Sleep(destroyWait + time.Minute)
		if d := c.Node(1).List()[1].Destruction; d == nil || !strings.Contains(d.Reason, "cannot archive") {
			c.t.Errorf("got %v, want a destruction that waits for its archive", d)
		}
	})
}
