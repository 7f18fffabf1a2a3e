package doctor

import (
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// The node was restored from a backup whose newest epoch the members have destroyed since.
func TestNoAdviceDeletesALivingKeyset(t *testing.T) {
	silent := admin.NodeAnswer{Name: "n3", Error: "unreachable"}
	inEpoch2 := func(state keystate.State) admin.NodeAnswer {
		n := peersWith(keystate.Destroyed)[0]
		n.Keysets = append(n.Keysets, admin.KeysetState{ID: "01", Name: "k", N: 3, Epoch: 2, Kind: state})
		return n
	}
	for name, c := range map[string]struct {
		others  []admin.NodeAnswer
		deleted bool
	}{
		"a later epoch is active":    {[]admin.NodeAnswer{inEpoch2(keystate.Active), silent}, false},
		"a later epoch is disabled":  {[]admin.NodeAnswer{inEpoch2(keystate.Disabled), silent}, false},
		"its holder is starting":     {[]admin.NodeAnswer{inEpoch2(keystate.Starting), silent}, false},
		"no member responds":         {[]admin.NodeAnswer{{Name: "n2", Error: "unreachable"}, silent}, false},
		"the later one is destroyed": {[]admin.NodeAnswer{inEpoch2(keystate.Destroyed), silent}, true},
	} {
		r := testSite.newReport()
		own := admin.KeysetInfo{ID: "01", Name: "k", N: 3, T: 2, Members: testSite.Nodes, Epoch: 1, Kind: keystate.NotServed, Leftover: true}
		r.missedDeletions(r.compare([]admin.KeysetInfo{own}, c.others), nil)

		got := printed(t, r)
		if strings.Contains(got, "keyset delete k") != c.deleted || (len(r.Undeleted()) > 0) != c.deleted {
			t.Errorf("%s: got %q and %v, want deleted: %t", name, got, r.Undeleted(), c.deleted)
		}
	}
}
