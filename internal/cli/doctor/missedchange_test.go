package doctor

import (
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// The member that the cluster file lacks may be a stolen one, which the others have replaced.
func TestNodeThatIsBehindListsNoMemberAgain(t *testing.T) {
	own := []admin.KeysetInfo{{ID: "01", Name: "k", Epoch: 1, T: 2, Kind: keystate.NotServed, Members: []string{"n1", "n2", "n3", "an unlisted node"}}}
	for theirEpoch, want := range map[uint16]string{1: "list it again", 2: "may have replaced it"} {
		theirs := []admin.KeysetState{{ID: "01", Name: "k", Epoch: theirEpoch, Kind: keystate.Active}}
		r := testSite.newReport()
		others := []admin.NodeAnswer{{Name: "n2", Keysets: theirs}, {Name: "n3", Keysets: theirs}}
		r.answers("", &config.Cluster{}, &config.Node{Name: "n1"}, r.compare(own, others), others, "")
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
