package compat

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/node/access"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/former"
	"github.com/tae/tae/internal/node/store"
)

func TestFormatsOfTenthReleaseOpen(t *testing.T) {
	v0100.onward(t, func(f fixture) {
		f = f.within("waits")
		state, err := access.Load(f.path("cluster/n1"))
		f.check(err)
		if state.InForce.Serial != 1000 || state.Waiting.Serial != 2000 {
			f.Errorf("got version %d in force and %d waiting, want 1000 and 2000", state.InForce.Serial, state.Waiting.Serial)
		}
		removed := access.LoadHistory(f.path("cluster/n1")).Removed
		if len(removed) != 1 || removed[0].Client != "gone" || removed[0].Serial != 1000 {
			f.Errorf("got the removals %+v, want that of client gone by version 1000", removed)
		}

		steps := f.run(0, "tae-node", "backup", "restore", "cluster/backups/n2", "--identity", "cluster/backup.key", "--node-key", "n2.pub", "--yes",
			"--dir", "restored", "--new-passphrase-file", "restored/passphrase", "--backup-dir", "restored-backups", "--json")
		for _, order := range []string{"keyset delete leaving --after 30d", "keyset destroy default --epoch 1 --after 30d"} {
			if !bytes.Contains(steps, []byte(order)) {
				f.Errorf("got %s after the restore, want %q", steps, order)
			}
		}

		// The settings of n1 and of the client have the forms of YAML 1.2.
		f.replacePorts()
		for _, own := range []string{"cluster/n3/cluster.yaml", "cluster/client-cluster.yaml"} {
			f.check(os.WriteFile(f.path(own), f.read("cluster/cluster.yaml"), 0o600))
		}
		f.startNodes()
		f.serve("default", 2)
		f.run(0, "tae-client", "encrypt", "in-force.yaml", "-o", "new.tae")
		if got := f.interruptedWaits("cluster/n3", 30*24*time.Hour); got != 2 {
			f.Errorf("got %d interrupted waits of 30 days, want 2", got)
		}
	})
}

func (f fixture) interruptedWaits(dir string, length time.Duration) (count int) {
	status, err := admin.Status(f.Context(), f.path(dir))
	f.check(err)
	for _, k := range status.Keysets {
		for _, d := range []*admin.Destruction{k.Destruction, k.Deletion} {
			if d != nil && d.Interrupted() && d.WaitSeconds == length.Seconds() {
				count++
			}
		}
	}
	return count
}

// n1 was killed while its index lacked a key file, and while its record of members had an unfinished reshare.
func TestReleasedLateWritesAreCompleted(t *testing.T) {
	v0100.onward(t, func(f fixture) {
		f = f.within("late")
		sealer := f.sealer("cluster/n1")
		require := func(wantUnlisted, wantDepartures int) {
			f.Helper()
			index, err := store.LoadIndex(sealer)
			f.check(err)
			f.glob("cluster/n1/keysets/*.keys", len(index)+wantUnlisted)
			record, err := former.Load(sealer.Records())
			f.check(err)
			if got := strings.Count(record.Text(), `"n3"`); got != wantDepartures {
				f.Errorf("got %d keysets that n3 has left, want %d", got, wantDepartures)
			}
		}
		require(1, 2)

		f.replacePorts()
		cluster := f.startNodes()
		for _, keyset := range []string{"foreseen", "unlisted"} {
			f.serve(keyset, 1)
			if got := f.run(0, "tae-client", "decrypt", "--keyset", keyset, keyset+".tae"); !bytes.Equal(got, f.read("short")) {
				f.Errorf("got %q from the object of %s", got, keyset)
			}
		}
		f.run(0, "tae-node", "keyset", "abort", "foreseen", "--dir", "cluster/n1")
		cluster.Stop()
		require(0, 1)
	})
}
