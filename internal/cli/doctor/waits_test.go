package doctor

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/lifecycle"
)

// The members' statements are for their last certificate, which a backup from before a refresh lacks.
func TestDeletedKeysetThatNobodyConfirms(t *testing.T) {
	for name, c := range map[string]struct {
		leftover  bool
		threshold int // now; the backup has 2
		want      string
	}{
		"refreshed":          {false, 2, "delete k --now"},
		"leftover":           {true, 2, "delete k --after 7d"},
		"a higher threshold": {false, 3, "delete k --after 7d"},
	} {
		r := &Report{site: Site{MinWait: 7 * 24 * time.Hour}}
		own := []admin.KeysetInfo{{ID: "01", Name: "k", Epoch: 1, N: 3, T: 2, Members: []string{"n1", "n2", "n3"}, Leftover: c.leftover,
			Kind: keystate.NotServed, State: keystate.NotServed.Because(admin.Unconfirmed)}}
		r.missedDeletions(r.compare(own, statingTerms(5, c.threshold, keystate.Deleted, keystate.Deleted)), nil)
		if got := printed(t, r); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestLeftoverKeyset(t *testing.T) {
	running := &admin.Destruction{State: admin.DestructionScheduled, Due: time.Now(), Following: true}
	for name, c := range map[string]struct {
		deletion *admin.Destruction
		next     keystate.State // of epoch 2, if it is being made
		want     string
	}{
		"followed":               {deletion: running, want: "ok    keyset k: t members have deleted it"},
		"ordered here":           {deletion: &admin.Destruction{State: admin.DestructionPostponed}, want: "warn  keyset k"},
		"no wait":                {want: "delete k --after 7d"},
		"an uncertified epoch":   {deletion: running, next: keystate.AwaitCommits, want: "ok    keyset k"},
		"a certified epoch":      {deletion: running, next: keystate.AwaitSignatures, want: "keyset abort k"},
		"a wait that is overdue": {deletion: &admin.Destruction{State: admin.DestructionOverdue}, want: "fail  keyset k"},
	} {
		r := testSite.newReport()
		own := []admin.KeysetInfo{{ID: "01", Name: "k", N: 3, T: 2, Epoch: 1, Kind: keystate.NotServed, Leftover: true, Deletion: c.deletion,
			Members: []string{"n1", "n2", "a replaced node"}}}
		if c.next != keystate.Unknown {
			own = append(own, admin.KeysetInfo{ID: "01", Name: "k", Epoch: 2, Kind: c.next})
		}
		r.missedDeletions(r.compare(own, peersWith(keystate.NotServed)), map[string]bool{"k": true})
		if got := printed(t, r); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// statingTerms has the peers state a keyset's size and threshold.
func statingTerms(n, t int, states ...keystate.State) []admin.NodeAnswer {
	peers := peersWith(states...)
	for _, p := range peers {
		k := &p.Keysets[0]
		k.N, k.T, k.State = n, t, k.Kind.Because("of the test")
	}
	return peers
}

func TestPeerThatHasNotBegunToFollow(t *testing.T) {
	for name, c := range map[string]struct {
		orders lifecycle.OrderApprovals
		n      int
		peer   keystate.State
		want   string
	}{
		"will follow":         {2, 3, keystate.NotServed, "warn  keyset k: n4 has not begun"},
		"without the setting": {0, 3, keystate.NotServed, "fail  keyset k: at n4"},
		"a higher setting":    {3, 3, keystate.NotServed, "fail  keyset k: at n4"},
		"two of four":         {2, 4, keystate.NotServed, "fail  keyset k: at n4"},
		"damaged":             {2, 3, keystate.Damaged, "fail  keyset k: at n4"},
	} {
		r, peers := Report{site: Site{Orders: c.orders}}, statingTerms(c.n, 2, keystate.Deleted, keystate.Deleted, c.peer)
		r.compare(nil, peers)
		r.holdings(peers)
		if got := printed(t, &r); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestDeletionThatLacksOrders(t *testing.T) {
	r := testSite.newReport()
	d := &admin.Destruction{State: admin.DestructionOverdue, Unordered: []string{"n3"}, WaitSeconds: (720 * time.Hour).Seconds()}
	r.retirement(&admin.KeysetInfo{Name: "k", Kind: keystate.Active, Disabled: true, Deletion: d})
	got := printed(t, r)
	if !strings.Contains(got, "delete k --cancel") || !strings.Contains(got, "on n3: tae-node keyset delete k --after 30d") || strings.Contains(got, "--now") {
		t.Errorf("got %q, want the advice to cancel or to ask n3", got)
	}
	if !strings.Contains(got, "a member that is down may have ordered it") {
		t.Errorf("got %q, although n3 may only be silent", got)
	}
}

// A restored node holds every retired epoch, whether or not anybody has ordered its destruction. The
// adversary wins if a remedy begins one. In the control, the epoch is closed, as a wait leaves it.
func TestGameRemedyBeginsDestruction(t *testing.T) {
	destroy := admin.Remedy{Effect: admin.Completes, Advice: "schedule it", Commands: testSite.on([]string{"n2"}, "keyset", "destroy", "k")}
	for kind, control := range map[keystate.State]bool{keystate.Retired: false, keystate.NotServed: false, keystate.Closed: true} {
		r := testSite.newReport()
		r.retirement(&admin.KeysetInfo{Name: "k", Epoch: 1, Kind: kind, Destruction: &admin.Destruction{State: admin.DestructionHeld, Precautionary: true}})
		for _, s := range r.stalls {
			r.Findings[s.finding].advise("n1", s.epoch, []admin.Obstacle{{Epochs: []uint16{1}, Remedies: []admin.Remedy{destroy}}})
		}
		won := slices.ContainsFunc(r.Findings[0].Remedies, func(offered Remedy) bool { return offered.Advice == destroy.Advice })
		if won != control {
			t.Errorf("%v: a remedy begins a destruction: %v", kind, won)
		}
	}
}

func TestNewcomerRepeatsNoOrderForLeftoverKeys(t *testing.T) {
	wait := &admin.Destruction{State: admin.DestructionScheduled, WaitSeconds: 60}
	got := ordersToRepeat([]admin.KeysetInfo{
		{Name: "deleted", Epoch: 1, Kind: keystate.Active, Leftover: true, Deletion: wait},
		{Name: "k", Epoch: 1, Kind: keystate.Closed, Leftover: true, Destruction: wait},
		{Name: "k", Epoch: 2, Kind: keystate.Closed, Destruction: wait},
	})
	if len(got) != 1 || !strings.HasPrefix(got[0], "keyset destroy k --epoch 2 ") {
		t.Errorf("got %q, want only the order for epoch 2", got)
	}
}

func TestNoPassIsOfferedForDeletedKeyset(t *testing.T) {
	exposed := admin.KeysetExposure{Name: "k", Stage: admin.StageHeld, Step: admin.StepDestroy, Unfinished: true}
	status := &admin.NodeStatus{Exposures: []admin.Exposure{{Node: "n4", Step: admin.StepDestroy, Keysets: []admin.KeysetExposure{exposed}}}}
	for _, deleted := range []bool{false, true} {
		r := testSite.newReport()
		r.ending = map[string]bool{"k": deleted}
		r.exposures(status)
		if offered := len(r.Findings[0].Remedies) > 0; offered == deleted {
			t.Errorf("deleted %v: got %+v", deleted, r.Findings)
		}
	}
}
