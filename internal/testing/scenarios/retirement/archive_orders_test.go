//go:build system

package retirement

import (
	"testing"
	"time"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/backupdir"
)

// restoreFromLatest restores every member from a backup that has all orders so far.
func (c *retiring) restoreFromLatest() {
	time.Sleep(backupPass)
	c.restoreAll(map[int]*backupdir.Copy{1: c.shipped(1), 2: c.shipped(2), 3: c.shipped(3)})
	time.Sleep(time.Minute)
	for _, i := range c.all {
		c.must(c.writer(i).Confirm(c.shipped(i).Node.Code))
	}
	c.acknowledge(c.all...)
}

func TestRestoredDestructionAwaitsItsOrder(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.schedule()
		c.restoreFromLatest()
		c.restoreFromLatest() // the new backup has the order too
		c.wantHolders(2*destroyWait, 3)
		c.wantState(1, admin.DestructionHeld, admin.HoldInterrupted)
		c.schedule()
		c.wantHolders(2*destroyWait, 0)
	})
}

func TestRestoredDeletionAwaitsItsOrder(t *testing.T) {
	t.Parallel()
	for name, order := range map[string]admin.Erasure{
		"repeated for a list": {After: destroyWait, KeepHold: true},
		"cancelled":           {Cancel: true},
	} {
		t.Run(name, func(t *testing.T) {
			archiveTest(t, func(c *retiring) {
				c.scheduleDeletion()
				c.restoreFromLatest()
				c.wantHolders(2*destroyWait, 3)
				d := c.Node(1).List()[1].Deletion
				if d == nil || !d.Interrupted() || d.WaitSeconds != destroyWait.Seconds() {
					c.t.Fatalf("got %+v, want the interrupted wait", d)
				}
				for _, i := range c.all {
					c.must(c.keeper(i).Delete(c.t.Context(), "default", order))
				}
				if !order.Cancel {
					c.wantHolders(2*destroyWait, 0)
				} else if c.keeper(1).Disabled(c.id) {
					c.t.Error("the keyset stays disabled, although only its deletion had disabled it")
				}
			})
		})
	}
}

func TestRestoredDeletionKeepsTheHoldOfARequest(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.scheduleDeletion()
		if _, err := c.Client("app").Keyset("default").Decrypt(c.t.Context(), c.object, nil); err == nil {
			c.t.Fatal("the keyset is not disabled")
		}
		time.Sleep(time.Minute)
		c.restoreFromLatest()
		err := c.keeper(1).Delete(c.t.Context(), "default", admin.Erasure{After: destroyWait, KeepHold: true})
		c.wantRefusal(err, "used by client app")
	})
}
