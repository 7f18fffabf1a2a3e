package diagnosis

import (
	"fmt"
	"testing"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/memberstates"
)

func diagnose(own []admin.KeysetInfo, others []admin.NodeAnswer) Diagnosis {
	return New(&admin.NodeStatus{Node: "n1", Keysets: own}, false, others)
}

func TestMemberStates(t *testing.T) {
	memberstates.Run(t, func(c memberstates.Case) bool {
		own, others := c.AtFirst(t)
		d, k := New(own, false, others), &own.Keysets[0]
		withdrawn, deleted := d.WithdrawnBy(k.ID) != nil, d.DeletedBy(k.ID) != nil
		if withdrawn != c.Withdrawn || deleted != c.Deleted {
			t.Errorf("%v: got withdrawn %v and deleted %v", c, withdrawn, deleted)
		}
		return withdrawn || d.Members(k).Count(serving.Serves) >= k.T
	})
}

func TestOneDeleterWithdrawsLeftoverKeyset(t *testing.T) {
	deleter := admin.NodeAnswer{Name: "n2", Keysets: []admin.KeysetState{{ID: "01", Epoch: 1, Kind: keystate.Deleted}}}
	for _, leftover := range []bool{false, true} {
		k := admin.KeysetInfo{ID: "01", Epoch: 1, N: 3, T: 2, Members: []string{"n1", "n2", "n3"}, Kind: keystate.NotServed, Leftover: leftover}
		if got := diagnose([]admin.KeysetInfo{k}, []admin.NodeAnswer{deleter}).WithdrawnBy("01"); (got != nil) != leftover {
			t.Errorf("leftover %v: got %q", leftover, got)
		}
	}
}

func TestCompareEpochs(t *testing.T) {
	peer := func(name string, epoch, attempt uint16, kind keystate.State) admin.NodeAnswer {
		return admin.NodeAnswer{Name: name, Keysets: []admin.KeysetState{{ID: "01", Epoch: epoch, Attempt: attempt, Kind: kind}}}
	}
	type peers = []admin.NodeAnswer
	const active, waiting = keystate.Active, keystate.NotServed
	for name, c := range map[string]struct {
		own    keystate.State // of epoch 2, attempt 1
		others peers
		want   string // ahead, behind
	}{
		"all agree":             {active, peers{peer("n1", 2, 1, active), peer("n2", 2, 1, active)}, "[] []"},
		"a missed epoch":        {waiting, peers{peer("n1", 3, 1, active), peer("n2", 3, 1, active)}, "[n1 n2] []"},
		"a missed replacement":  {waiting, peers{peer("n1", 2, 2, active), peer("n2", 2, 2, active)}, "[n1 n2] []"},
		"of a disabled keyset":  {waiting, peers{peer("n1", 3, 1, keystate.Disabled), peer("n2", 3, 1, keystate.Disabled)}, "[n1 n2] []"},
		"one member's claim":    {active, peers{peer("n1", 3, 1, active), peer("n2", 2, 1, active)}, "[] []"},
		"an unfinished epoch":   {active, peers{peer("n1", 3, 1, keystate.AwaitCommits), peer("n2", 3, 1, keystate.AwaitCommits)}, "[] []"},
		"another is restored":   {active, peers{peer("n1", 1, 1, waiting), peer("n2", 2, 1, active)}, "[] [n1]"},
		"both are unconfirmed":  {waiting, peers{peer("n1", 1, 1, waiting)}, "[] []"},
		"another has no keyset": {active, peers{{Name: "n5"}}, "[] []"},
	} {
		ahead, behind := diagnose([]admin.KeysetInfo{{ID: "01", Epoch: 2, Attempt: 1, T: 2, Kind: c.own}}, c.others).CompareEpochs()
		if got := fmt.Sprint(ahead, behind); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestErasureNeedsTheWordOfTMembers(t *testing.T) {
	claim := []admin.KeysetState{{ID: "01", Name: "k", Epoch: 1, Kind: keystate.Destroyed}}
	liars := []admin.NodeAnswer{{Name: "n2", Keysets: claim}, {Name: "n3", Keysets: claim}}
	epoch := func(number uint16, kind keystate.State, threshold int, members ...string) admin.KeysetInfo {
		return admin.KeysetInfo{ID: "01", Name: "k", Epoch: number, Kind: kind, T: threshold, Members: members}
	}
	const gone = "an unlisted node"
	for name, own := range map[string][]admin.KeysetInfo{
		"no members":            {epoch(1, keystate.Active, 2, "n1", "n4", "n5")},
		"one member":            {epoch(1, keystate.Active, 2, "n1", "n2", "n4")},
		"only one successor":    {epoch(1, keystate.Active, 2, "n1", "n4", gone)},
		"an earlier threshold":  {epoch(1, keystate.Retired, 2, "n1", "n2", "n3", gone), epoch(2, keystate.Active, 3, "n1", "n2", "n3", "n4")},
		"a proposed threshold":  {epoch(1, keystate.Active, 3, "n1", "n2", "n3", "n4"), epoch(2, keystate.Proposed, 2, "n1", "n2", "n3")},
		"this node has no keys": {epoch(1, keystate.Left, 2, "n1", "n2", "n3")},
	} {
		d := diagnose(own, liars)
		obsolete, _, _ := d.FormerEpochs()
		if len(obsolete) > 0 || len(d.MissedDeletions()) > 0 || d.DestroyedBy(own[0]) != nil || d.WithdrawnBy("01") != nil {
			t.Errorf("%s: the others' word counts", name)
		}
	}
}

func TestStatedTerms(t *testing.T) {
	row := func(epoch, attempt uint16, kind keystate.State, n, t int) admin.KeysetState {
		return admin.KeysetState{ID: "01", Name: "k", Epoch: epoch, Attempt: attempt, Kind: kind, N: n, T: t}
	}
	deleted := row(2, 2, keystate.DestroyedHere, 3, 2)
	for name, c := range map[string]struct {
		first, second []admin.KeysetState
		want          dprf.Params
	}{
		"an epoch from before a shrink": {[]admin.KeysetState{row(1, 1, keystate.Destroyed, 5, 3), deleted}, nil, dprf.Params{N: 3, T: 2}},
		"an earlier sharing":            {[]admin.KeysetState{deleted, row(2, 1, keystate.NotServed, 5, 3)}, nil, dprf.Params{N: 3, T: 2}},
		"an aborted reshare":            {[]admin.KeysetState{deleted, row(2, 3, keystate.Aborted, 5, 3)}, nil, dprf.Params{N: 3, T: 2}},
		"one node lowers nothing":       {[]admin.KeysetState{row(1, 1, keystate.Active, 5, 3)}, []admin.KeysetState{deleted}, dprf.Params{N: 5, T: 3}},
		"only a proposal":               {[]admin.KeysetState{row(1, 1, keystate.Proposed, 5, 3)}, nil, dprf.Params{}},
	} {
		d := diagnose(nil, []admin.NodeAnswer{{Name: "n2", Keysets: c.first}, {Name: "n3", Keysets: c.second}})
		if got := d.StatedTerms("k"); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
