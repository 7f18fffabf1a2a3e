package admin

import (
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
)

// A cluster has grown from three nodes to five, with min_threshold 2.
func TestNeededThreshold(t *testing.T) {
	small := KeysetState{ID: "k", N: 3, T: 2, Kind: keystate.Active}
	reports := func(name string) NodeAnswer { return NodeAnswer{Name: name, Keysets: []KeysetState{small, small}} }
	down := NodeAnswer{Error: "unreachable"}
	for name, c := range map[string]struct {
		own    KeysetInfo
		others []NodeAnswer
		want   int
	}{
		"own keyset":              {KeysetInfo{N: 3, T: 2, Kind: keystate.Starting}, nil, 2},
		"spans the cluster":       {KeysetInfo{N: 5, T: 2, Kind: keystate.Active}, nil, 3},
		"leftover":                {KeysetInfo{N: 3, T: 2, Kind: keystate.NotServed, Leftover: true}, nil, 3},
		"awaits confirmation":     {KeysetInfo{N: 3, T: 2, Kind: keystate.NotServed}, nil, 2},
		"only proposed":           {KeysetInfo{N: 3, T: 2, Kind: keystate.Proposed}, nil, 3},
		"never lowered":           {KeysetInfo{N: 3, T: 1, Kind: keystate.Active}, nil, 3},
		"one node claims it":      {others: []NodeAnswer{reports("a")}, want: 3},
		"t nodes report it":       {others: []NodeAnswer{reports("a"), reports("b")}, want: 2},
		"one node is down":        {others: []NodeAnswer{down}, want: 3},
		"its members may be down": {others: []NodeAnswer{down, down}, want: 2},
	} {
		if got := NeededThreshold(2, 5, []KeysetInfo{c.own}, c.others); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
	repaired := []KeysetInfo{{ID: "k", N: 3, T: 2, Kind: keystate.NotServed}, {ID: "k", N: 5, T: 3, Kind: keystate.Active}}
	if got := NeededThreshold(2, 5, repaired, nil); got != 3 {
		t.Errorf("an outdated share: %d, want 3", got)
	}
}
