//go:build system

package upgrade

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
)

// The last release opens the files of a node that `backup receive` has installed, and that remembers
// the length of a cancelled wait. It would take a record that it cannot read for a lost one.
func TestPreviousRunsReceivedNode(t *testing.T) {
	old := os.Getenv(e2e.PreviousVar)
	top := &e2e.Site{T: t, Dir: t.TempDir()}
	c := e2e.StartDev(t, devcluster.Options{Dir: top.Path("c"), Nodes: 3, Threshold: 2, Backups: true}, "default")
	s := e2e.ObstacleSite{Site: top, Cluster: top.Path("c"), Keyset: "default"}
	start := func(programs string) {
		c.SetProgram(1, filepath.Join(programs, "tae-node"))
		s.Check(c.StartNode(1))
		s.Check(c.AwaitNode(t.Context(), 1))
		s.AwaitKeysets("c/n1", 1, func(k admin.KeysetInfo) bool { return k.Serving })
	}
	for range 3 {
		e2e.NewEpoch(t, c, s.Keyset)
	}
	e2e.DestroyEpoch(t, c, s.Keyset, 1)
	s.Write("plain", "kept")
	s.Exec("tae-client --config c/client.yaml encrypt -o 4.tae plain")
	s.Exec("tae-node backup list --dir c/n1")
	c.StopNode(1)
	s.Sh(`rm -r $C/n1
		key=$(tae-node backup verify $C/backups/n1 --identity $C/backup.key | grep -o 'ed25519:[0-9a-f]*')
		tae-node backup send $C/backups/n1 --identity $C/backup.key --node-key $key --yes |
			tae-node backup receive --no-start --dir $C/n1 --passphrase-file passphrase --backup-dir backups > steps`)
	start(e2e.Bin)
	s.Sh(`grep 'backup confirm' steps | sh -e
		for order in '2 --after 9d' '2 --cancel' '3 --after 9d'; do tae-node keyset destroy $K --epoch $order --dir $C/n1; done`)
	c.StopNode(1)

	start(old)
	for _, want := range []string{"held (cancelled", "destruction scheduled"} {
		s.StartFrom(old, "tae-node keyset list --dir c/n1").Expect(0, want)
	}
	for _, want := range []string{`"confirmed": true`, `"archived"`} {
		s.StartFrom(old, "tae-node backup list --json --dir c/n1").Expect(0, want)
	}
	s.StartFrom(old, "tae-node doctor --dir c/n1").Expect(0, "")
	s.StartFrom(old, "tae-node backup verify backups --identity c/backup.key").Expect(0, "archived")
	c.StopNode(3)
	s.StartFrom(old, "tae-client --config c/client.yaml decrypt 4.tae").Expect(0, "kept")
}
