//go:build system

package retirement

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/backupdir"
	"github.com/tae/tae/internal/node/setup"
	"github.com/tae/tae/taetest"
)

// changeBackupKey gives a node a new backup key, and returns its node file.
func (c *retiring) changeBackupKey(i int) *backupdir.NodeFile {
	d := c.backupDisk(i)
	c.Stop(i)
	d.key = newBackupKey()
	c.Nodes[i].Backup.Node.Backup.Recipients = []string{d.key.Recipient().String()}
	c.Start(i)
	time.Sleep(backupPass)
	return c.shipped(i).Node
}

func (c *retiring) wantArchivedBy(holders int, problems ...admin.BackupProblemKind) {
	c.t.Helper()
	c.wantProblems(3, problems...)
	if a := c.Node(3).List()[0].Archive; a == nil || a.Holders != holders {
		c.t.Fatalf("got archive %+v, want %d holders", a, holders)
	}
}

func (c *retiring) setKeep(keep time.Duration) {
	for _, i := range c.all {
		c.Stop(i)
		c.Nodes[i].Backup.Node.Backup.Keep = config.Duration(keep)
		c.Start(i)
	}
	time.Sleep(backupPass)
}

// Three days have passed since the destruction, but n3 has hardly run, and only it has the archive.
func TestHoldersExpireByDate(t *testing.T) {
	t.Parallel()
	const elapsed = 72 * time.Hour
	down := func(*retiring) {}
	restored := func(c *retiring) {
		c.install(3, c.shipped(3), nil)
		c.Start(3)
		time.Sleep(time.Minute)
		c.must(c.writer(3).Confirm(c.shipped(3).Node.FullCode))
	}
	for _, test := range []struct {
		name  string
		keep  time.Duration
		late  bool // n3 destroys the epoch only now, and the others have purged it
		then  func(*retiring)
		alert bool
	}{
		{name: "down", keep: elapsed, then: down},
		{name: "restored", keep: elapsed, then: restored},
		{name: "late", keep: elapsed, late: true, then: down},
		{name: "purged early", keep: 2 * elapsed, late: true, then: down, alert: true},
		{name: "forever", late: true, then: down, alert: true},
		{name: "contained", keep: elapsed, then: func(c *retiring) { c.report(withStore(2, foundEpochOne)) }, alert: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			archiveTest(t, func(c *retiring) {
				c.setKeep(test.keep)
				for _, i := range c.all {
					if i != 3 || !test.late {
						c.SetClock(i, -elapsed)
					}
				}
				c.eraseEverywhere()
				for _, i := range c.all {
					c.SetClock(i, 0)
				}
				test.then(c)
				for _, i := range []int{1, 2} {
					if test.late {
						c.must(c.backupsOf(i).Purge("default", 1))
					} else { // so that they give no date
						c.backupDisk(i).mount(disk.NewSim())
					}
				}
				time.Sleep(backupPass)
				if test.alert {
					c.wantProblems(3, admin.BackupFewHolders)
				} else {
					c.wantProblems(3)
				}
				c.wantFiles(3, "1 archived", "2 live")
			})
		})
	}
}

func TestOnlyConfirmedKeysCount(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.setKeep(0) // an epoch that expires within a day raises no problem
		c.eraseEverywhere()
		c.wantArchivedBy(3)
		first := c.changeBackupKey(1)
		c.must(c.writer(1).Confirm(first.Code))
		c.wantProblems(1, admin.BackupEarlierKey)
		c.wantArchivedBy(2, admin.BackupLostHolder)
		second := c.changeBackupKey(2)
		c.must(c.writer(2).Confirm(second.Code))
		c.wantArchivedBy(1, admin.BackupFewHolders)

		c.must(c.writer(1).Confirm(first.FullCode)) // the operator has kept the earlier key
		c.wantProblems(1, admin.BackupLostHolder)
		c.wantArchivedBy(2, admin.BackupLostHolder)

		c.backupDisk(1).mount(disk.NewSim())
		time.Sleep(backupPass)
		c.wantProblems(1, admin.BackupFailing, admin.BackupUnsaved)
		c.wantArchivedBy(1, admin.BackupFewHolders)
	})
}

func TestStoppedShippingIsNoticed(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		stamp := func(at time.Time) {
			c.must(c.backupDisk(1).mounted().WriteFileAtomic("shipped", []byte(fmt.Sprintln(at.Unix())), 0o600))
			c.writer(1).Check(c.t.Context())
		}
		time.Sleep(2 * time.Minute)
		stamp(time.Now())
		c.SetClock(1, 2*time.Hour)
		c.wantProblems(1) // old, but complete
		c.eraseEverywhere()
		c.wantProblems(1, admin.BackupUnshipped)
		stamp(time.Now().Add(2 * time.Hour))
		c.wantProblems(1)
	})
}

func TestVerifySaysWhatIsNotServed(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		notServed := func(v backupdir.Verified) bool { return v.NotServed != "" }
		if got := c.shipped(3).Verify(); slices.ContainsFunc(got, notServed) {
			c.t.Fatalf("got %+v, want both epochs served", got)
		}
		for _, i := range []int{1, 2} {
			c.must(c.keeper(i).Delete(c.t.Context(), "default", admin.Erasure{Now: true}))
		}
		time.Sleep(time.Minute)
		got := c.shipped(3).Verify()
		if active := got[len(got)-1]; active.State != backupdir.Active || !notServed(active) {
			c.t.Fatalf("got %+v, want the active epoch, which the others have destroyed, not served", got)
		}
	})
}

// Epoch 1 was archived at 2 of 3, and the keyset is then shared 3 of 4.
func TestRehearsalNamesWhatItLeavesOut(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.eraseEverywhere()
		c.Reshare("default", 3, 1, 2, 3, 4)
		time.Sleep(backupPass)
		plan := setup.PlanRehearsal(c.shipped(1), c.Config.MemberKeys())
		if len(plan.Epochs) != 1 || len(plan.LeftOut) != 1 || !strings.HasPrefix(plan.LeftOut[0], "epoch 1 of keyset default") {
			c.t.Fatalf("got %+v, want epoch 2 served and epoch 1 named", plan)
		}
	}, taetest.WithTAE3())
}
