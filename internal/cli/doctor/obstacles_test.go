package doctor

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/admin"
)

func TestCommandNameKeepsAReversal(t *testing.T) {
	for line, want := range map[string]string{
		"tae-node keyset close k --epoch 1 --dir n1":        "keyset close",
		"tae-node keyset close k --epoch 1 --undo --dir n1": "keyset close --undo",
		"tae-node keyset delete k --cancel --dir n1":        "keyset delete --cancel",
	} {
		if got := commandName(line); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestAdviceStandsOnceAboveOwnCommands(t *testing.T) {
	held := func(node string) admin.Obstacle {
		var commands []admin.Command
		for epoch, number := range map[uint16]string{1: "1", 2: "2"} {
			commands = append(commands, admin.Command{Node: node, Epoch: epoch, Line: "tae-node keyset destroy k --epoch " + number + " --dir " + node})
		}
		return admin.Obstacle{Epochs: []uint16{1, 2}, Remedies: []admin.Remedy{{Advice: "schedule it again", Commands: commands}}}
	}
	pass := admin.Remedy{Advice: "make a pass", Commands: []admin.Command{{Client: "rotator", Line: "tae-client rotate"}}}
	acknowledge := admin.Remedy{Advice: "or, acknowledge it", Commands: []admin.Command{{Node: "n3", Line: "tae-node keyset acknowledge k --dir n3"}}}
	f := Finding{Level: Warn, Check: "keyset k", Text: "held"}
	f.advise("n2", 1, []admin.Obstacle{
		held("n1"), held("n2"),
		{Epochs: []uint16{1}, Remedies: []admin.Remedy{pass}},
		{Epochs: []uint16{1}, Acknowledgeable: true, Remedies: []admin.Remedy{{Advice: "by hand"}, acknowledge}},
		{Epochs: []uint16{2}, Remedies: []admin.Remedy{{Advice: "of another epoch"}}},
	})
	r := Report{Findings: []Finding{f}}
	var got strings.Builder
	want := "warn  keyset k: held; remedy: schedule it again: `keyset destroy` on n1, n2; make a pass: `tae-client rotate` as client rotator; " +
		"acknowledge it: `keyset acknowledge` on n3\n        tae-node keyset destroy k --epoch 1 --dir n2\n"
	if err := r.Print(&got); err != nil || got.String() != want {
		t.Errorf("got  %q, %v\nwant %q", &got, err, want)
	}
	// Scripts find the commands of every member in the JSON's remedy.
	for _, want := range []string{"on n1: `tae-node keyset destroy k --epoch 1 --dir n1`", "as client rotator: `tae-client rotate`"} {
		if got := f.JSON().Remedy; !strings.Contains(got, want) {
			t.Errorf("got the remedy %q, want %q", got, want)
		}
	}
}

func TestDelayedPurgesOfOneCauseAreOneFinding(t *testing.T) {
	doubt := admin.Need{Doubt: `app reports store "tape" as failed`}
	var r Report
	r.destroyedEpochs("n1", new(config.Cluster), &admin.NodeStatus{Backup: &admin.BackupStatus{Needed: []admin.NeededArchive{
		{Keyset: "k", Epoch: 1, Need: doubt, PurgeDelayed: true},
		{Keyset: "k", Epoch: 2, Need: doubt, PurgeDelayed: true},
		{Keyset: "k", Epoch: 3, Need: doubt},
	}}})
	if len(r.Findings) != 1 || !strings.Contains(r.Findings[0].Text, "epoch 1, 2 is delayed: "+doubt.Doubt) {
		t.Errorf("got %+v, want one finding for epochs 1 and 2", r.Findings)
	}
}

func TestArchiveCommandsQuoteNamesAndOmitRemovedClients(t *testing.T) {
	cluster := &config.Cluster{Members: []config.Member{{Name: "n1", Addrs: []string{"/dns/n1.example.org/tcp/7700"}}}, Clients: map[string]config.PublicKey{"rotator": {}}}
	need := admin.Need{
		FoundIn:     []admin.StoreName{{Name: "-it's", Reporter: "rotator"}, {Name: "old", Reporter: "removed"}},
		Inventories: map[string]string{"rotator": "my stores.yaml", "removed": "stores.yaml"},
	}
	backup := &admin.BackupStatus{Shipped: time.Unix(1, 0), Needed: []admin.NeededArchive{{Keyset: "k", Epoch: 3, Need: need}}}
	backup.Needed = append(backup.Needed, admin.NeededArchive{Keyset: "k", Epoch: 2, Need: admin.Need{Doubted: need.FoundIn}, PurgeDelayed: true})
	var r Report
	r.destroyedEpochs("/a b", cluster, &admin.NodeStatus{Node: "n1", Backup: backup})
	got := slices.DeleteFunc(slices.Concat(r.Findings[0].JSON().Commands, r.Findings[1].JSON().Commands), func(line string) bool { return strings.HasPrefix(line, "#") })
	want := []string{
		"rclone copy offsite:current n1-backup",
		"tae-node backup open n1-backup --identity n1-backup.key --keyset k --epoch 3 | " +
			`ssh root@n1.example.org tae-node keyset recall --client rotator --for 7d --dir ''\''/a b'\'''`,
		"tae-client rotate --stores 'my stores.yaml'",
		`tae-node keyset forget-store k --reporter rotator --dir '/a b' -- '-it'\''s'`,
		"tae-node keyset forget-store k old --reporter removed --dir '/a b'",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
