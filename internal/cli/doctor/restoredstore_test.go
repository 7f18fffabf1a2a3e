package doctor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// printedFor returns the findings about the keysets of a running node.
func printedFor(t *testing.T, status *admin.NodeStatus) string {
	cluster := &config.Cluster{Clients: map[string]config.PublicKey{"shop": {1}, "rotator": {2}}}
	status.Node, status.ClusterHash = "n1", fmt.Sprintf("%x", cluster.Hash())
	r := testSite.newReport()
	r.running("/d", cluster, process{status: status})
	return printed(t, r)
}

func TestOneCommandForTheHoldsOfReads(t *testing.T) {
	for tenants, together := range map[int]bool{1: false, 2: true, 30: true} {
		var status admin.NodeStatus
		for i := range tenants {
			held := &admin.Destruction{State: admin.DestructionHeld, HeldWaitSeconds: 60}
			status.Keysets = append(status.Keysets, admin.KeysetInfo{Name: fmt.Sprint("tenant-", i), Epoch: 1, Members: []string{"n1"}, Kind: keystate.Closed, Destruction: held})
		}

		got := printedFor(t, &status)
		if strings.Contains(got, "tae-node keyset destroy '*' --held --dir /d") != together || strings.Contains(got, "--undo") == together {
			t.Errorf("%d tenants: got\n%s", tenants, got)
		}
	}
}

func TestOneRecallForAllTenants(t *testing.T) {
	status := admin.NodeStatus{Backup: &admin.BackupStatus{Shipped: time.Now()}}
	need := func(name string, epoch uint16, destroyed time.Duration) {
		read := admin.ErasedRead{Epoch: epoch, Requests: uint64(epoch), New: 1, Client: "shop"}
		status.Keysets = append(status.Keysets, admin.KeysetInfo{Name: name, ID: name, ErasedReads: []admin.ErasedRead{read}})
		status.Backup.Needed = append(status.Backup.Needed, admin.NeededArchive{Keyset: name, ID: name, Epoch: epoch, Destroyed: time.Now().Add(-destroyed),
			Need: admin.Need{ReadBy: "shop", FoundIn: neededByFiles.FoundIn, Inventories: map[string]string{"rotator": "tenants.yaml"}}})
	}
	need("orders", 1, 99*oneDay)
	for i := range 30 {
		need(fmt.Sprint("tenant-", i), uint16(i+1), time.Duration(i)*oneDay)
	}

	got := printedFor(t, &status)
	for _, want := range []string{
		"--keyset 'tenant-*' --destroyed-within 31d | ssh root@n1 tae-node keyset recall --client rotator --client shop --for 7d",
		"tae-node keyset resume 'tenant-*' --dir /d",
		"each of 30 keysets (tenant-0, tenant-1, tenant-10, ...): client shop reads erased epochs",
		"each of 30 keysets (tenant-0, tenant-1, tenant-10, ...): a store has objects in a destroyed epoch",
		"--keyset orders --epoch 1",
	} {
		if strings.Count(got, want) != 1 {
			t.Errorf("got\n%swant once: %s", got, want)
		}
	}
	if count := strings.Count(got, "backup open"); count != 2 {
		t.Errorf("got %d recalls, want 2", count)
	}
}
