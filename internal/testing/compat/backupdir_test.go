package compat

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
)

// All nodes are lost, and only their backup directories and the backup key remain.
func TestReleasedBackupDirectoriesRestore(t *testing.T) {
	v040.onward(t, func(f fixture) {
		cluster, err := config.LoadCluster(f.path("cluster/cluster.yaml"))
		f.check(err)
		f.check(os.Rename(f.path("cluster/backups"), f.path("offsite")))
		// The backups have the frozen ports, which unpack has replaced.
		var addresses string
		for _, m := range cluster.Members {
			port := strings.TrimPrefix(m.Addrs[0], "/ip4/127.0.0.1/tcp/")
			addresses += fmt.Sprintf(" --address %s=127.0.0.1:%s", m.Name, port)
		}
		for _, m := range cluster.Members {
			f.check(os.RemoveAll(f.path("cluster/" + m.Name)))
			restore := fmt.Sprintf("backup restore offsite/%[1]s --identity cluster/backup.key --node-key descriptors/%[1]s.pub --yes"+
				" --dir cluster/%[1]s --new-passphrase-file cluster/%[1]s/passphrase --backup-dir cluster/backups/%[1]s", m.Name)
			f.run(0, "tae-node", strings.Fields(restore+addresses)...)
		}
		f.start()
		f.decrypt(0, f.glob("objects/*.short.message", len(keysets)))
		f.recallArchivedEpochs()
		f.useObjectGrants()
	})
}

// recallArchivedEpochs requires that the objects of the erased epochs open after a recall, and not before.
func (f fixture) recallArchivedEpochs() {
	objects := f.glob("destroyed/*", len(keysets))
	f.decrypt(13, objects)
	for _, keyset := range keysets {
		for _, n := range nodes[:2] {
			archived := f.run(0, "tae-node", "backup", "open", "cluster/backups/"+n, "--identity", "cluster/backup.key", "--keyset", keyset, "--epoch", "1")
			recall := f.command("tae-node", "keyset", "recall", "--client", "dev", "--for", "1h", "--dir", "cluster/"+n)
			recall.Stdin = bytes.NewReader(archived)
			if out, err := recall.CombinedOutput(); err != nil {
				f.Fatalf("recall of %s on %s: %v\n%s", keyset, n, err, out)
			}
		}
	}
	f.decrypt(0, objects)
}

// continueBackups requires that each node adds a new epoch to the release's directory, which
// stays valid and keeps its archived epoch.
func (f fixture) continueBackups() {
	f.run(0, "tae-node", "keyset", "rotate", "default", "--dir", "cluster/n1")
	f.serve("default", 5)
	for _, n := range nodes {
		f.run(0, "tae-node", "backup", "list", "--dir", "cluster/"+n)
		f.run(0, "tae-node", "backup", "verify", "cluster/backups/"+n, "--identity", "cluster/backup.key", "--node-key", "descriptors/"+n+".pub")
		for _, epoch := range []string{"1", "5"} {
			f.run(0, "tae-node", "backup", "open", "cluster/backups/"+n, "--identity", "cluster/backup.key", "--keyset", "default", "--epoch", epoch)
		}
	}
}
