package compat

import (
	"bytes"
	"os"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/access"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/node/tombstones"
)

func TestFormatsOfNinthReleaseOpen(t *testing.T) {
	v090.onward(t, func(f fixture) {
		f.glob("marks/audit-*", 3)
		f.requireExpired("marks")

		f = f.within("tenants")
		f.glob("shipped/n1/*/*.jsonl.gz", 2)
		f.run(0, "tae-node", "audit", "verify", "shipped")
		f.requireDeletedName("cluster/n3", "tenant-erased")
		f.run(0, "tae-node", "backup", "restore", "cluster/backups/n3", "--identity", "cluster/backup.key", "--node-key", "n3.pub", "--yes",
			"--dir", "restored", "--new-passphrase-file", "restored/passphrase", "--backup-dir", "restored-backups")
		f.requireDeletedName("restored", "tenant-erased")
		f.requireAccessFile("restored", "in-force.yaml")

		// A running node would drop the approval, since its directory is a copy.
		state, err := access.Load(f.path("cluster/n1"))
		f.check(err)
		if state.InForce.Serial != 2 || state.Waiting.Serial != 3 {
			f.Errorf("got version %d in force and %d waiting, want 2 and 3", state.InForce.Serial, state.Waiting.Serial)
		}

		f.replacePorts()
		for _, own := range []string{"cluster/n3/cluster.yaml", "shop/cluster.yaml"} {
			f.check(os.WriteFile(f.path(own), f.read("cluster/cluster.yaml"), 0o600))
		}
		f.startNodes()
		f.serve("default", 1)
		f.serve("tenant-kept", 1)
		for _, n := range nodes {
			f.requireAccessFile("cluster/"+n, "in-force.yaml")
			// The access file grants this, but the key is denied.
			f.run(11, "tae-node", "policy", "test", "stolen", "default", "decrypt", "--running", "--dir", "cluster/"+n)
		}
		shop := func(code int, args ...string) []byte {
			return f.run(code, "tae-client", append(args, "--config", "shop/client.yaml")...)
		}
		if got := shop(0, "decrypt", "--keyset", "tenant-kept", "tenant-kept.tae"); !bytes.Equal(got, f.read("short")) {
			f.Errorf("got %q from the tenant's object", got)
		}
		shop(0, "keyset", "state", "tenant-erased", "--expect", "erased")
		refusal, _ := f.command("tae-client", "keyset", "create", "tenant-third", "--config", "shop/client.yaml").CombinedOutput()
		if got := bytes.Count(refusal, []byte("max: 2")); got != len(nodes) {
			f.Errorf("got %s, want every node to hold a third tenant to its terms", refusal)
		}

		for _, n := range nodes[:2] {
			f.run(0, "tae-node", "access", "approve", "waiting.yaml", "--yes", "--dir", "cluster/"+n)
		}
		f.requireAccessFile("cluster/n2", "waiting.yaml")
	})
}

// requireAccessFile waits until a file is in force on the node in dir.
func (f fixture) requireAccessFile(dir, file string) {
	f.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		got := f.run(0, "tae-node", "access", "export", "--dir", dir)
		if bytes.Equal(got, f.read(file)) {
			return
		}
		if time.Now().After(deadline) {
			f.Fatalf("%s: got the access file\n%s\nwant %s", dir, got, file)
		}
	}
}

// sealer opens the sealed files of the node in dir.
func (f fixture) sealer(dir string) *store.Sealer {
	root, err := disk.OS(f.path(dir))
	f.check(err)
	f.Cleanup(func() { root.Close() })
	passphrase, err := config.Passphrase{File: f.path(dir + "/passphrase")}.Read()
	f.check(err)
	sealer, err := store.OpenSealer(root, passphrase)
	f.check(err)
	return sealer
}

// requireDeletedName reads the record itself, since a running node would learn the name from the others.
func (f fixture) requireDeletedName(dir, name string) {
	f.Helper()
	record, err := tombstones.Load(f.sealer(dir).Records())
	f.check(err)
	if _, ok := record.Names()[name]; !ok {
		f.Errorf("%s: got the deleted names %v, want %s", dir, record.Names(), name)
	}
}
