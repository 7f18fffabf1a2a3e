package compat

import (
	"crypto/ed25519"
	"encoding/json"
	"os"
	"slices"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/backupdir"
	"github.com/tae/tae/internal/node/retire"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/node/usage"
	"github.com/tae/tae/protocol"
)

// In the fixture, a store contains epochs 1 to 3. Epochs 1 and 2 are purged, and only 1 is given up.
// Epoch 4 was needed, and epoch 5 never was.
func TestReleasedPurgesAndChecksRemain(t *testing.T) {
	v070.onward(t, func(f fixture) {
		f = f.within("purges")
		f.replacePorts()
		// A running node shows a purge for only seven days, so these records are read without one.
		sealer, keyset := f.openCopyOfNode()
		f.readPurgesAndNeeds(sealer, keyset)
		f.readGivenUpEpochs(sealer, keyset)

		f.startNodes()
		f.serve("default", 6)
		f.compareChecks()
		status, err := admin.Status(f.Context(), f.path("cluster/n1"))
		f.check(err)
		if !slices.Equal(status.RequireFullChecks, []string{"*"}) {
			f.Errorf("got required checks for %q, want all keysets", status.RequireFullChecks)
		}
		if backup := status.Backup; len(backup.Purged) != 2 || len(backup.Needed) != 1 || backup.Needed[0].Epoch != 3 {
			f.Errorf("got the purged epochs %+v and the needed archives %+v, want 1 and 2, and 3", backup.Purged, backup.Needed)
		}
	})
}

// openCopyOfNode returns the files of n1 and its only keyset.
func (f fixture) openCopyOfNode() (*store.Sealer, protocol.KeysetID) {
	f.check(os.CopyFS(f.path("upgraded"), os.DirFS(f.path("cluster/n1"))))
	root, err := disk.OS(f.path("upgraded"))
	f.check(err)
	f.Cleanup(func() { root.Close() })
	passphrase, err := config.Passphrase{File: f.path("cluster/n1/passphrase")}.Read()
	f.check(err)
	sealer, err := store.OpenSealer(root, passphrase)
	f.check(err)
	ids, err := store.ListByKeyset(root, usage.Dir)
	if err != nil || len(ids) != 1 {
		f.Fatalf("got the usage records %v: %v", ids, err)
	}
	return sealer, ids[0]
}

func (f fixture) readPurgesAndNeeds(sealer *store.Sealer, keyset protocol.KeysetID) {
	const keep, week = time.Hour, 7 * 24 * time.Hour
	settings, err := config.LoadNode(f.path("cluster/n1/node.yaml"), nil)
	f.check(err)
	settings.Backup.Keep = config.Duration(keep)
	var now time.Time
	writer, err := backupdir.New(backupdir.Config{Key: make([]byte, ed25519.PrivateKeySize), Sealer: sealer, Settings: settings.Backup,
		Wall: func() time.Time { return now }})
	f.check(err)

	archived := writer.RecentPurges(keyset)
	if len(archived) != 2 || archived[1].IsZero() || archived[2].IsZero() {
		f.Fatalf("got the purges %v, want dates for epochs 1 and 2", archived)
	}
	now = archived[1].Add(10 * time.Minute).Truncate(time.Second) // soon after the fixture was written
	for epoch, date := range archived {
		until, purged := writer.Purged(keyset, epoch)
		if !purged || until.Before(date.Add(week)) || until.After(now.Add(week)) {
			f.Errorf("epoch %d, archived at %v: got shipped copies until %v, want a week after its purge", epoch, date, until)
		}
	}

	files := map[uint16]admin.BackupFile{}
	for _, file := range writer.Files() {
		files[file.Epoch] = file
	}
	if needed := files[3]; !needed.Delayed || !needed.Until.Equal(now.Add(keep)) {
		f.Errorf("got %+v, want the whole delay for a needed archive", needed)
	}
	if ended := files[4]; !ended.Delayed || !ended.Until.Before(now.Add(keep)) {
		f.Errorf("got %+v, want a delay that has begun", ended)
	}
	if never := files[5]; never.State != admin.FileArchived || never.Delayed {
		f.Errorf("got %+v, want an archive without a delay", never)
	}
}

func (f fixture) readGivenUpEpochs(sealer *store.Sealer, keyset protocol.KeysetID) {
	keeper, err := retire.Open(retire.Config{Records: sealer.Records(), Wall: time.Now, Logger: zap.NewNop()})
	f.check(err)
	for epoch, want := range map[uint16][]admin.StoreName{1: nil, 2: {{Name: "dumps", Reporter: "dev"}}} {
		if got := keeper.NotGivenUp(keyset, epoch); !slices.Equal(got, want) {
			f.Errorf("epoch %d: got unacknowledged losses in %v, want %v", epoch, got, want)
		}
	}
}

// compareChecks requires the counts and dates that the release printed.
func (f fixture) compareChecks() {
	var got, want struct{ Writers []usage.Checks }
	f.check(json.Unmarshal(f.read("checks.json"), &want))
	f.check(json.Unmarshal(f.run(0, "tae-node", "keyset", "checks", "--json", "--dir", "cluster/n1"), &got))
	if c := want.Writers[0]; min(c.Unchecked.Items, c.Undetermined.Items, c.Full.Items) == 0 {
		f.Fatalf("the fixture has the counts %+v, want some of every level", c)
	}
	if !slices.Equal(got.Writers, want.Writers) {
		f.Errorf("got the checks %+v, want %+v", got.Writers, want.Writers)
	}
}
