package doctor

import (
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

func TestCancelledWait(t *testing.T) {
	d := &admin.Destruction{State: admin.DestructionPostponed, WaitSeconds: 30 * 86400, CancelledBy: []string{"n3"}}
	for order, k := range map[string]admin.KeysetInfo{
		"delete k":            {Name: "k", Disabled: true, Deletion: d},
		"destroy k --epoch 1": {Name: "k", Epoch: 1, Destruction: d},
		"destroy k --epoch 2": {Name: "k", Epoch: 2, Disabled: true, Destruction: d},
	} {
		r := testSite.newReport()
		r.retirement(&k)
		for _, want := range []string{"warn", "n3 has cancelled", "on n1: tae-node keyset " + order + " --cancel", "on n3: tae-node keyset " + order + " --after 30d"} {
			if got := printed(t, r); !strings.Contains(got, want) {
				t.Errorf("got %s, want %q", got, want)
			}
		}
	}
}

func TestDeletionsBySomeMembers(t *testing.T) {
	const active, disabled, deleted = keystate.Active, keystate.Disabled, keystate.DestroyedHere
	scheduled := &admin.Destruction{State: admin.DestructionScheduled}
	for name, c := range map[string]struct {
		own         admin.KeysetInfo
		others      []admin.NodeAnswer
		willFollow  bool
		cancelledBy []string
		level       Level
		want        string // the only finding
	}{
		"one has deleted it":  {own: admin.KeysetInfo{Kind: active}, others: peersWith(deleted, active), level: Warn, want: "deleted only on n2"},
		"only this node has":  {own: admin.KeysetInfo{Kind: deleted}, others: peersWith(active, active), level: Warn, want: "deleted only on n1"},
		"this node was first": {own: admin.KeysetInfo{Kind: deleted}, others: peersWith(disabled, disabled)},
		"another was first":   {own: admin.KeysetInfo{Kind: active, Disabled: true, Deletion: scheduled}, others: peersWith(deleted, disabled)},
		"cancelled here":      {own: admin.KeysetInfo{Kind: active}, others: peersWith(disabled, disabled), cancelledBy: []string{"n1"}, level: Warn, want: "cancelled on n1"},
		"the others wait":     {own: admin.KeysetInfo{Kind: active}, others: peersWith(disabled, disabled), willFollow: true, level: OK, want: "will follow"},
		"they have just done": {own: admin.KeysetInfo{Kind: keystate.NotServed}, others: peersWith(deleted, deleted), willFollow: true, level: OK, want: "will follow"},
		"the follower waits": {own: admin.KeysetInfo{Kind: keystate.NotServed, Deletion: &admin.Destruction{State: scheduled.State, Following: true}},
			others: peersWith(deleted, deleted), level: OK, want: "its deletion is scheduled"},
	} {
		r, k := testSite.newReport(), c.own
		k.ID, k.Name, k.T, k.Epoch, k.Members = "01", "k", 2, 1, testSite.Nodes
		p := r.compare([]admin.KeysetInfo{k}, c.others)
		r.usages = map[string]*admin.Usage{"k": {WillFollow: c.willFollow, DeletionCancelledBy: c.cancelledBy, Members: []admin.MemberUsage{{Deleting: true}}}}
		r.suspensions()
		r.missedDeletions(p, nil)
		got := printed(t, r)
		if len(r.Findings) != min(1, len(c.want)) || !strings.HasPrefix(got, string(c.level)) || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %s %q", name, got, c.level, c.want)
		}
	}
}

func TestOrderApprovalsWithoutEffect(t *testing.T) {
	for count, want := range map[int]int{0: 0, 3: 0, 4: 1} {
		r := testSite.newReport()
		r.orderApprovals(count, 4)
		if len(r.Findings) != want {
			t.Errorf("%d of 4: got %v, want %d findings", count, r.Findings, want)
		}
	}
}

func TestFreshUsageOverridesTheNodesExpectation(t *testing.T) {
	r := Report{following: []string{"k"}}
	if !r.willFollow("k") || r.willFollow("other") {
		t.Error("without usages, want the node's answer")
	}
	if r.usages = map[string]*admin.Usage{"k": {}}; r.willFollow("k") {
		t.Error("an outdated answer hides a cancellation")
	}
}
