package doctor

import (
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/store"
)

func TestLeftoverEpochs(t *testing.T) {
	for name, c := range map[string]struct {
		others      []keystate.State // of their epoch 1
		destruction *admin.Destruction
		deleted     bool // they have no later epoch
		want        bool
	}{
		"t have destroyed it":    {others: []keystate.State{keystate.DestroyedHere, keystate.DestroyedHere}, want: true},
		"one member's claim":     {others: []keystate.State{keystate.DestroyedHere, keystate.Closed}},
		"ordered here":           {others: []keystate.State{keystate.DestroyedHere, keystate.DestroyedHere}, destruction: new(admin.Destruction)},
		"they have deleted more": {others: []keystate.State{keystate.DestroyedHere, keystate.DestroyedHere}, deleted: true},
	} {
		others := peersWith(c.others...)
		for i, n := range others {
			others[i].Keysets = append(n.Keysets, n.Keysets[0]) // a repetition is no second member
			if !c.deleted {
				others[i].Keysets = append(others[i].Keysets, admin.KeysetState{ID: "01", Epoch: 2, Kind: keystate.Active})
			}
		}
		r := testSite.newReport()
		p := r.compare([]admin.KeysetInfo{
			{ID: "01", Name: "k", T: 2, Members: testSite.Nodes, Epoch: 1, Kind: keystate.Retired, Destruction: c.destruction},
			{ID: "01", Name: "k", T: 2, Members: testSite.Nodes, Epoch: 2, Kind: keystate.Active},
		}, others)
		r.leftoverEpochs(p.status.Keysets)
		if got := printed(t, r); strings.Contains(got, "tae-node keyset destroy k --epoch 1 --after 7d --ignore-stores --dir /d") != c.want {
			t.Errorf("%s: got %q, want the command: %t", name, got, c.want)
		}
	}
}

func TestRepairAsksOnlyMembers(t *testing.T) {
	r := Site{Node: "n1", Dir: "/d", Nodes: []string{"n1", "n2", "n3", "n4"}}.newReport()
	r.fail("keyset k", "", "damaged")
	r.compare(nil, append(peersWith(keystate.Active), admin.NodeAnswer{Name: "n3"}, admin.NodeAnswer{Name: "n4", Error: "down"}))
	r.offerRepair("k")
	var got []string
	for _, c := range r.Findings[0].Remedies[0].Commands {
		got = append(got, c.Node)
	}
	if want := "n1 n2 n4"; strings.Join(got, " ") != want {
		t.Errorf("got commands for %v, want %s", got, want)
	}
}

func TestRestoreAndDoctorRepeatTheSameOrders(t *testing.T) {
	const day = 24 * time.Hour
	stopped := &admin.Destruction{State: admin.DestructionHeld, Reason: admin.HoldInterrupted, WaitSeconds: (30 * day).Seconds()}
	running := Site{Node: "n1", Dir: "DIR"}.newReport()
	running.retirement(&admin.KeysetInfo{Name: "a", Epoch: 2, Kind: keystate.Active, Disabled: true, Deletion: stopped})
	running.retirement(&admin.KeysetInfo{Name: "b", Epoch: 1, Kind: keystate.Closed, Destruction: stopped})
	restored := AfterRestore("n1", "root", 30*day, []store.SavedWait{
		{Name: "a", Wait: store.Wait{After: 30 * day}},
		{Name: "b", Epoch: 1, Wait: store.Wait{After: day}}, // destroy.min_wait would refuse that
		{Name: "c", Wait: store.Wait{After: day, Hold: "used by client shop"}},
	})
	for _, r := range []*Report{running, restored} {
		got := printed(t, r)
		for _, want := range []string{"delete a --after 30d", "delete a --cancel", "destroy b --epoch 1 --after 30d", "destroy b --epoch 1 --cancel"} {
			if !strings.Contains(got, "tae-node keyset "+want+" --dir DIR") {
				t.Errorf("got:\n%swant %q", got, want)
			}
		}
		if strings.Contains(got, "delete c") || strings.Contains(got, "keyset enable") {
			t.Errorf("got:\n%swant no command that lifts a client's hold, or enables a keyset", got)
		}
	}
}
