//go:build system

package retirement

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/node/admin"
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
		"its backup has it": {2, false, true, "restore the node"},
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
