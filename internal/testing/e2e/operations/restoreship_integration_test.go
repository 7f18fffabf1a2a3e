//go:build system && integration

package operations

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/testtier"
)

// n1 follows a tenant's deletion, and then comes back in three ways with that tenant's keys.
func TestIntegrationRestoredNodeShips(t *testing.T) {
	t.Parallel()
	testtier.Program(t, "rclone")
	script, err := filepath.Abs("../../../../configs/tae-backup-ship")
	e2e.OrFatal(t, err)
	s := newOperatedSite(t, "")
	s.Env = append(s.Env, "SHIP="+script)
	const list = "tae-node backup list --dir node || true\n"
	const ship, fetch = list + `"$SHIP" backups "$PWD/remote"`, `"$SHIP" --fetch backups "$PWD/remote"`
	s.allowSignUps()
	s.signUp("tenant-a")
	s.Await("n1", ship)
	erased := strings.TrimSpace(s.Shell("n1", "tae-node backup list --dir node 2>/dev/null | awk '/^tenant-a/ { print $3 }'"))
	s.StopNode("n1")
	s.Shell("n1", "mkdir snapshot; cp -a node backups passphrase snapshot")
	s.restart("n1")
	for _, node := range s.Members()[1:] {
		s.Shell(node, "tae-node keyset delete tenant-a --now --yes --dir node")
	}
	awaitLeftover := func() { s.AwaitKeyset("n1", func(k admin.KeysetInfo) bool { return k.Leftover }) }
	restoreOld := func() {
		s.loseDisks("n1")
		s.restoreNode("n1", "", "--no-start", 0)
		awaitLeftover()
	}
	rollBack := func() {
		s.loseDisks("n1")
		s.Shell("n1", "cp -a snapshot/* .")
		s.restart("n1")
		awaitLeftover()
	}
	finish := func() {
		s.Shell("n1", "tae-node keyset delete tenant-a --now --yes --dir node")
		s.Await("n1", "test ! -e backups/"+erased) // a deletion does not wait for the backup
		s.Await("n1", ship)
		s.Shell("n1", "test ! -e remote/current/"+erased)
	}

	t.Log("restored during its wait")
	awaitLeftover()
	s.Await("n1", ship)
	s.Shell("op1", "cp -R ../n1/remote/current n1-backup")
	restoreOld()
	s.Await("n1", ship)
	finish()

	for _, comeBack := range []func(){restoreOld, rollBack} {
		comeBack()
		s.Shell("n1", fetch)
		s.exits(1, "n1", ship, "keyset delete NAME --now", "new remote path, which uploads them")
		finish()
	}

	t.Log("the guide's steps after a roll-back")
	rollBack()
	s.StopNode("n1")
	s.operate(s.Blocks("recovery.md", "## A machine was rolled back")[0])
	s.Shell("op1", "rm -r n1-backup; cp -R ../n1/remote/current n1-backup")
	s.restoreNode("n1", "", "", 0)
	s.Shell("n1", ship+"\ntest ! -e backups/"+erased+"; ls aside/node/audit/*.jsonl")
}
