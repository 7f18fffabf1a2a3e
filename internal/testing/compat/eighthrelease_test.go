package compat

import (
	"bytes"
	"encoding/json"
	"os"
	"slices"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/audit"
	"github.com/tae/tae/internal/node/former"
	"github.com/tae/tae/internal/node/store"
)

func TestFormatsOfEighthReleaseOpen(t *testing.T) {
	v080.onward(t, func(f fixture) {
		f.openSignedScalarProducts()
		f.logTombstones()
		f.findByKey()

		f = f.within("evictions")
		f.replacePorts()
		f.requireEviction("cluster/n1")
		f.run(0, "tae-node", "backup", "restore", "cluster/backups/n1", "--identity", "cluster/backup.key", "--node-key", "n1.pub", "--yes",
			"--dir", "restored", "--new-passphrase-file", "restored-passphrase", "--backup-dir", "restored-backups")
		f.check(os.Rename(f.path("restored-passphrase"), f.path("restored/passphrase")))
		f.requireEviction("restored")

		logged := f.accessEntries()
		f.startNodes()
		if now := f.accessEntries(); logged == 0 || now != logged {
			f.Errorf("got %d entries about access after the start and %d before, want the same and some", now, logged)
		}
		status, err := admin.Status(f.Context(), f.path("cluster/n1"))
		f.check(err)
		if !slices.ContainsFunc(status.Peers, func(p admin.PeerInfo) bool { return p.Name == "n3" && p.Blocked }) {
			f.Errorf("got the peers %+v, want n3 blocked", status.Peers)
		}
		f.serve("default", 1)
		rows := f.run(0, "tae-client", "column", "query", "--db", "sqlite:django.db", "--table", "visits", "--where", "email='ada@shop.test'")
		if !bytes.Contains(rows, []byte("00000000000000000000000000000007")) {
			f.Errorf("got %s, want the row whose key Django has spelled", rows)
		}
	})
}

func (f fixture) openSignedScalarProducts() {
	f.run(0, "tae-client", "dot", "respond", "-o", "dot/new", "dot/signed-request", "dot/signed-vector")
	for _, response := range []string{"dot/signed-response", "dot/new"} {
		f.check(os.WriteFile(f.path("dot/copy"), f.read("dot/signed-state"), 0o600))
		if got := f.run(0, "tae-client", "dot", "open", "--state", "dot/copy", response); string(got) != "1.31\n" {
			f.Errorf("%s: got %q, want 1.31", response, got)
		}
	}
}

// logTombstones requires that the files which the release emptied on a full disk count as expired, not as missing.
func (f fixture) logTombstones() {
	f.glob("tombstones/expired-v1-*", 2)
	f.requireExpired("tombstones")
}

func (f fixture) requireExpired(dir string) {
	log, err := audit.Open(f.path(dir), "n1", 0)
	f.check(err)
	f.check(log.Close())
	f.glob(dir+"/expired-v1-*", 0)
	files, err := audit.Files(f.path(dir))
	f.check(err)
	report, err := audit.Verify(files, nil)
	f.check(err)
	if r := report.Records[0]; len(report.Notes) > 0 || r.Expired == 0 || r.First != r.Expired+1 {
		f.Errorf("got %+v and %q, want all earlier entries expired", r, report.Notes)
	}
}

// findByKey requires that the release's entries still name the key of their client.
func (f fixture) findByKey() {
	cluster, err := config.LoadCluster(f.path("cluster/cluster.yaml"))
	f.check(err)
	find := func(selection ...string) []byte {
		return f.run(0, "tae-node", slices.Concat([]string{"audit", "find", "--json", "--op", "decrypt", "cluster/n1/audit"}, selection)...)
	}
	got, want := find("--fingerprint", cluster.Clients["dev"].Fingerprint()), find("--client", "dev")
	if len(want) == 0 || !bytes.Equal(got, want) {
		f.Errorf("got %.500s by key, want %.500s", got, want)
	}
}

// requireEviction requires that the node in dir has blocked n3, and knows it as a former member.
func (f fixture) requireEviction(dir string) {
	f.Helper()
	cluster, err := config.LoadCluster(f.path("cluster/cluster.yaml"))
	f.check(err)
	n3 := former.Node{Key: cluster.Members[2].Key, Name: "n3"}
	root, err := disk.OS(f.path(dir))
	f.check(err)
	defer root.Close()
	if blocked, err := store.LoadBlocked(root); err != nil || !slices.Equal(blocked, [][32]byte{n3.Key}) {
		f.Errorf("%s: got the blocks %x and %v, want n3", dir, blocked, err)
	}
	passphrase, err := config.Passphrase{File: f.path(dir + "/passphrase")}.Read()
	f.check(err)
	sealer, err := store.OpenSealer(root, passphrase)
	f.check(err)
	if record, err := former.Load(sealer.Records()); err != nil || !slices.Equal(record.Nodes(), []former.Node{n3}) {
		f.Errorf("%s: got the record %+v and %v, want n3 as its only former member", dir, record, err)
	}
}

// accessEntries counts what n1 has logged about keys and rights. A node that cannot read its
// logged-access.json logs them all again.
func (f fixture) accessEntries() (count int) {
	files, err := audit.Files(f.path("cluster/n1/audit"))
	f.check(err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		f.check(err)
		for line := range bytes.Lines(text) {
			var entry struct{ Op string }
			if json.Unmarshal(line, &entry) == nil && entry.Op == "access" {
				count++
			}
		}
	}
	return count
}
