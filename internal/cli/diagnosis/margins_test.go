package diagnosis

import (
	"fmt"
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

func TestRejected(t *testing.T) {
	for _, c := range []struct{ t, n, nodes, minimum, want int }{
		{2, 3, 5, 3, 2},
		{2, 5, 5, 3, 3},
		{3, 4, 5, 3, 3},
		{1, 3, 5, 3, 3},
	} {
		names, needed := Rejected([]admin.KeysetInfo{{T: c.t, N: c.n}}, c.nodes, c.minimum)
		if needed != c.want || (len(names) > 0) != (c.want < c.minimum) {
			t.Errorf("%+v: got %q and %d", c, names, needed)
		}
	}
	if names, needed := Rejected([]admin.KeysetInfo{{T: 2, N: 3, Leftover: true}, {T: 2, N: 3, Kind: keystate.NotServed}}, 5, 3); len(names) > 0 || needed != 3 {
		t.Errorf("a leftover and an outdated keyset: got %q and %d", names, needed)
	}
}

func TestExcessEpochs(t *testing.T) {
	for _, c := range []struct {
		suite      string
		t, n, live int
		want       string
	}{
		{"tae3", 2, 3, 16, "16 []"},
		{"tae3", 2, 3, 18, "16 [2 3]"},
		{"tae3", 20, 39, 8, "7 [2]"},
		{"tae1", 2, 4, 17, "1000 []"},
		{"tae1", 2, 4, 1001, "1000 [2]"},
	} {
		entries := []admin.KeysetInfo{{Epoch: 1, Kind: keystate.Destroyed}, {Epoch: 2000, Kind: keystate.Proposed}}
		for i := range c.live {
			entries = append(entries, admin.KeysetInfo{Epoch: uint16(i + 2), Kind: keystate.Closed})
		}
		if got := fmt.Sprint(ExcessEpochs(admin.KeysetInfo{Suite: c.suite, T: c.t, N: c.n}, entries)); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
