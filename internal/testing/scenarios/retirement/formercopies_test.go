//go:build system

package retirement

import (
	"slices"
	"testing"
	"time"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/taetest"
)

func (c *retiring) wantFormerCopies(i int, acknowledgeable ...bool) {
	c.t.Helper()
	c.backupsOf(i).AskMembers(c.t.Context(), time.Second)
	var got []bool
	for _, p := range c.backupsOf(i).Status(c.Node(i).List()).Problems {
		if p.Kind == admin.BackupFewHolders {
			got = append(got, p.Acknowledgeable)
		}
	}
	if !slices.Equal(got, acknowledgeable) {
		c.t.Fatalf("n%d warns of few holders, and an acknowledgement would end that: got %v, want %v", i, got, acknowledgeable)
	}
}

// Epoch 2 is archived at 3 of 4, and only n1 and n2 then remain of its members.
func TestAcknowledgedFormerCopies(t *testing.T) {
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		c.setKeep(0)
		c.eraseEverywhere()
		for _, i := range c.all {
			c.must(c.backupsOf(i).Purge("default", 1))
		}
		c.all = []int{1, 2, 3, 4}
		c.Reshare("default", 3, c.all...)
		_, err := c.Node(1).Rotate("default")
		c.must(err)
		time.Sleep(backupPass)
		c.Destroy(c.t, 2, c.all...)
		time.Sleep(backupPass)

		c.Reshare("default", 2, 1, 2, 3)
		time.Sleep(backupPass)
		c.wantFormerCopies(1)
		if got := c.backupsOf(1).FormerCopies("default"); got != nil {
			c.t.Fatalf("with t members left: got %v to acknowledge", got)
		}
		c.Reshare("default", 2, 1, 2)
		time.Sleep(backupPass)
		c.wantFormerCopies(1, true)

		shown := admin.Precautions{FormerCopies: c.backupsOf(1).FormerCopies("default")}
		c.must(c.keeper(1).Acknowledge("default", shown))
		c.Stop(1)
		c.Start(1)
		time.Sleep(backupPass)
		c.wantFormerCopies(1)
		c.wantFormerCopies(2, true)
		if !c.writer(1).Archived(c.id, 2) {
			c.t.Fatal("the acknowledgement has purged the epoch")
		}

		c.backupDisk(2).mount(disk.NewSim())
		time.Sleep(backupPass)
		c.wantFormerCopies(1, false)
	}, taetest.WithTAE3())
}
