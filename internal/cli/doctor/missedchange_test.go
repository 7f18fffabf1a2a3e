package doctor

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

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
		ahead, behind := compareEpochs([]admin.KeysetInfo{{ID: "01", Epoch: 2, Attempt: 1, T: 2, Kind: c.own}}, c.others)
		if got := fmt.Sprint(ahead, behind); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

// The member that the cluster file lacks may be a stolen one, which the others have replaced.
func TestNodeThatIsBehindListsNoMemberAgain(t *testing.T) {
	own := []admin.KeysetInfo{{ID: "01", Name: "k", Epoch: 1, T: 2, Kind: keystate.NotServed, Members: []string{"n1", "n2", "n3", "an unlisted node"}}}
	for theirEpoch, want := range map[uint16]string{1: "list it again", 2: "may have replaced it"} {
		theirs := []admin.KeysetState{{ID: "01", Name: "k", Epoch: theirEpoch, Kind: keystate.Active}}
		r := testSite.newReport()
		r.membership(&config.Cluster{}, own, []admin.NodeAnswer{{Name: "n2", Keysets: theirs}, {Name: "n3", Keysets: theirs}})
		if got := printed(t, r); !strings.Contains(got, want) {
			t.Errorf("the others serve epoch %d: got %q, want %q", theirEpoch, got, want)
		}
	}
}

// A keyset has fewer members than the cluster has nodes, so a node that lacks it need not be one.
func TestRepairBesideANodeThatIsNoMember(t *testing.T) {
	keysets := []admin.KeysetState{{ID: "01", Name: "k", N: 3, Epoch: 1, Kind: keystate.Active}}
	for _, holders := range [][]string{{"n2", "n3"}, {"n1", "n2"}, {"n2", "n3", "n4"}} {
		var list []admin.NodeAnswer
		for _, name := range []string{"n2", "n3", "n4", "n1"} {
			n := admin.NodeAnswer{Name: name}
			if slices.Contains(holders, name) {
				n.Keysets = keysets
			}
			list = append(list, n)
		}
		r := testSite.newReport()
		r.holdings(list)
		want := len(holders) < 3 && !slices.Contains(holders, "n1")
		if got := printed(t, r); strings.Contains(got, "on n1: tae-node keyset repair k") != want {
			t.Errorf("%v have it: got %q, want a repair here: %v", holders, got, want)
		}
	}
}
