package diagnosis

import (
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// The node's backup has the keyset at 3 of 5, and the cluster has since shrunk to three nodes.
func TestDeletionAfterShrinking(t *testing.T) {
	own := []admin.KeysetInfo{{ID: "01", Name: "k", Epoch: 1, N: 5, T: 3, Kind: keystate.NotServed, Members: []string{"n1", "n2", "n3", "member 4", "member 5"}}}
	deleted := func(name string) admin.NodeAnswer {
		return admin.NodeAnswer{Name: name, Keysets: []admin.KeysetState{{ID: "01", Name: "k", Epoch: 1, Kind: keystate.Deleted}}}
	}
	for name, c := range map[string]struct {
		others []admin.NodeAnswer
		want   bool
	}{
		"all others have deleted it": {[]admin.NodeAnswer{deleted("n2"), deleted("n3")}, true},
		"one is down":                {[]admin.NodeAnswer{deleted("n2"), {Name: "n3", Error: "unreachable"}}, false},
		"there is only one":          {[]admin.NodeAnswer{deleted("n2")}, false},
	} {
		if got := diagnose(own, c.others).DeletedBy("01"); (got != nil) != c.want {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

// The members that signed the destruction of epoch 1 were restored from earlier backups, and the third was replaced.
func TestLeftoverEpochNeedsNoWitness(t *testing.T) {
	for _, leftover := range []bool{false, true} {
		obsolete, needed, _ := diagnose([]admin.KeysetInfo{
			{ID: "01", Name: "k", Epoch: 1, N: 3, T: 2, Kind: keystate.NotServed, Members: []string{"n1", "n2", "member 3"}, Leftover: leftover},
			{ID: "01", Name: "k", Epoch: 2, N: 3, T: 2, Kind: keystate.Active, Members: []string{"n1", "n2", "n4"}},
		}, nil).FormerEpochs()
		if (len(obsolete) == 1) != leftover || (len(needed) == 1) == leftover {
			t.Errorf("leftover %v: got %d obsolete and %d needed epochs", leftover, len(obsolete), len(needed))
		}
	}
}

// The node's backup precedes a reshare and the destruction of epoch 1. The keyset has since grown from 2 of 3 to 3 of 5.
func TestLaterMembersWitnessOnlyForAnOutdatedShare(t *testing.T) {
	outdated, unconfirmed := keystate.NotServed.Because(admin.Outdated), keystate.NotServed.Because(admin.Unconfirmed)
	member := func(name string, first ...keystate.State) admin.NodeAnswer {
		n := admin.NodeAnswer{Name: name, Keysets: []admin.KeysetState{{ID: "01", Epoch: 2, Kind: keystate.Active}}}
		for _, kind := range first {
			n.Keysets = append(n.Keysets, admin.KeysetState{ID: "01", Epoch: 1, Kind: kind})
		}
		return n
	}
	destroyer := member("n2", keystate.DestroyedHere)
	for name, c := range map[string]struct {
		state  string
		others []admin.NodeAnswer
		want   int
	}{
		"two have joined later":     {outdated, []admin.NodeAnswer{destroyer, member("n3", keystate.NotServed), member("n4"), member("n5")}, 3},
		"fewer than t":              {outdated, []admin.NodeAnswer{destroyer, member("n4")}, 0},
		"a member still serves it":  {outdated, []admin.NodeAnswer{destroyer, member("n3", keystate.Retired), member("n4"), member("n5")}, 0},
		"this share may be current": {unconfirmed, []admin.NodeAnswer{destroyer, member("n4"), member("n5")}, 0},
	} {
		own := []admin.KeysetInfo{
			{ID: "01", Name: "k", Epoch: 1, N: 3, T: 2, Kind: keystate.NotServed, State: c.state, Members: []string{"n1", "n2", "n3"}},
			{ID: "01", Name: "k", Epoch: 2, N: 5, T: 3, Kind: keystate.Active, Members: []string{"n1", "n2", "n3", "n4", "n5"}},
		}
		if got := diagnose(own, c.others).DestroyedBy(own[0]); len(got) != c.want {
			t.Errorf("%s: got %q, want %d witnesses", name, got, c.want)
		}
	}
}
