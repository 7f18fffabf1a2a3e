package doctor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// readAfterResize returns the entries of a keyset whose erased epoch a client has asked for.
func readAfterResize(name string, epoch uint16, members ...string) []admin.KeysetInfo {
	return []admin.KeysetInfo{
		{Name: name, ID: name, Epoch: epoch, Kind: keystate.Destroyed, Resized: true, T: 2, N: len(members), Members: members},
		{Name: name, ID: name, Epoch: epoch + 1, ErasedReads: []admin.ErasedRead{{Epoch: epoch, Requests: 1, New: 1, Client: "shop"}}},
	}
}

func TestOneRehearsalForEachSharing(t *testing.T) {
	status := admin.NodeStatus{Backup: &admin.BackupStatus{Shipped: time.Now()}}
	need := func(name string, epoch uint16, members ...string) {
		status.Keysets = append(status.Keysets, readAfterResize(name, epoch, members...)...)
		status.Backup.Needed = append(status.Backup.Needed, admin.NeededArchive{Keyset: name, ID: name, Epoch: epoch, Destroyed: time.Now(),
			Need: admin.Need{ReadBy: "shop", FoundIn: neededByFiles.FoundIn}})
	}
	need("orders", 7, "n1", "n2", "n3", "n4")
	for i := range 30 {
		need(fmt.Sprint("tenant-", i), uint16(i+1), "n1", "n2", "n3")
	}

	got := printedFor(t, &status)
	for _, want := range []string{"--rehearsal --keyset orders --epoch 7 ", "--rehearsal --keyset tenant-0 --epoch 1 "} {
		if !strings.Contains(got, want) {
			t.Errorf("got\n%swant %s", got, want)
		}
	}
	if strings.Count(got, "backup restore") != 2 || strings.Contains(got, "keyset recall") || strings.Contains(got, "recall the epoch") {
		t.Errorf("got\n%swant two rehearsals and no recall", got)
	}
}

func TestPurgedEpochFromBeforeResize(t *testing.T) {
	const alone = "backup restore n1-purged --identity n1-backup.key --node-key n1.pub --keyset orders --epoch 1 --dir drill"
	inStore := admin.PurgedEpoch{Need: neededByFiles, Unacknowledged: neededByFiles.FoundIn, ShippedUntil: time.Now()}
	for name, c := range map[string]struct {
		purged admin.PurgedEpoch
		want   string
	}{
		"a store has objects": {inStore, alone},
		"a client reads":      {admin.PurgedEpoch{ShippedUntil: time.Now()}, alone},
		"long ago":            {admin.PurgedEpoch{}, "A separate cluster"},
	} {
		c.purged.Keyset, c.purged.ID, c.purged.Epoch = "orders", "orders", 1
		got := printedFor(t, &admin.NodeStatus{Keysets: readAfterResize("orders", 1, "n1", "n2", "n3"), Backup: &admin.BackupStatus{Purged: []admin.PurgedEpoch{c.purged}}})
		if strings.Count(got, c.want) != 1 || strings.Contains(got, "keyset recall") || strings.Contains(got, "recall the epoch") {
			t.Errorf("%s: got\n%swant no recall, and once: %s", name, got, c.want)
		}
	}
}
