//go:build system

package retirement

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/internal/testing/scenarios"
)

// loseEpochs takes a stopped node's files of the epochs from first on, and if asked also those in its backup directory.
func (c *retiring) loseEpochs(i int, first uint16, inBackup bool) {
	c.t.Helper()
	c.crash(i)
	for epoch := first; epoch <= 2; epoch++ {
		name := fmt.Sprintf("%v-%d-1", c.id, epoch)
		c.must(c.Disk(i).Remove("keysets/" + name + ".keys"))
		if inBackup {
			c.must(c.backupDisk(i).mounted().Remove(name + ".age"))
		}
	}
	c.Start(i)
	time.Sleep(backupPass)
}

func TestDeletionGivesUpLostFiles(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		first            uint16
		inBackup, silent bool
		refusal          string
	}{
		"the newest epoch":  {2, true, true, ""},
		"every epoch":       {1, true, true, ""},
		"t members have it": {2, true, false, "keyset repair"},
		"its backup has it": {2, false, true, "keyset repair` first, or if too few members are left for that, restore the node"},
	} {
		t.Run(name, func(t *testing.T) {
			archiveTest(t, func(c *retiring) {
				if test.silent {
					c.Stop(3)
				}
				c.loseEpochs(1, test.first, test.inBackup)

				err := c.keeper(1).Delete(c.t.Context(), "default", admin.Erasure{Now: true})
				if test.refusal != "" {
					if err == nil || !strings.Contains(err.Error(), test.refusal) {
						c.t.Fatalf("got %v, want a refusal with %q", err, test.refusal)
					}
					return
				}
				c.must(err)
				c.Stop(1)
				c.Start(1)
				time.Sleep(backupPass)

				list := c.Node(1).List()
				if len(list) != 1 || !list[0].Deleted {
					c.t.Fatalf("n1 shows %q, want the keyset deleted", c.StatesOf(1, "default"))
				}
				c.wantFiles(1)
				c.wantProblems(1)
				if _, err := c.backupDisk(1).mounted().ReadFile(c.id.String() + "-1-1.age"); !errors.Is(err, fs.ErrNotExist) {
					c.t.Errorf("the backup of epoch 1: got %v, want it deleted", err)
				}
				for _, result := range c.shipped(1).Verify() {
					if result.Error != "" {
						c.t.Errorf("the backup does not verify: %+v", result)
					}
				}
			})
		})
	}
}

// The only file of n2 is unreadable, and it has no backup directory. That file may still hold keys, so n2 must not
// count as a member that has nothing. Control: n2 has a new disk.
func TestExposureCountsDamagedFiles(t *testing.T) {
	t.Parallel()
	for _, damaged := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c := scenarios.NewCluster(t, 3, 2)
			keyset := c.CertificateAt(t, 1, "default").Keyset
			c.Stop(2)
			if damaged {
				must.Succeed(t, c.Disk(2).WriteFileAtomic(fmt.Sprintf("keysets/%v-1-1.keys", keyset), []byte("unreadable"), 0o600))
			} else {
				c.NewDisk(t, 2, true)
			}
			c.Start(2)
			for _, i := range []int{1, 3} {
				must.Succeed(t, node.ControlOf(c.Node(i)).Keysets.Delete(keyset))
			}

			e, err := node.ControlOf(c.Node(1)).Backups.Exposure(t.Context(), "n3")
			must.Succeed(t, err)
			if len(e.Keysets) != 1 || (e.Keysets[0].Stage == admin.StageNone) == damaged {
				t.Errorf("damaged: %v; got %+v", damaged, e.Keysets)
			}
		})
	}
}
