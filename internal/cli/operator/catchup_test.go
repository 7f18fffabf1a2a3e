package operator

import (
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

func TestKeysToRequest(t *testing.T) {
	for name, c := range map[string]struct {
		own, theirs   keystate.State // Unknown if this node lacks the keyset
		epoch, latest uint16
		want          bool
	}{
		"current":             {keystate.Active, keystate.Active, 1, 1, false},
		"unconfirmed":         {keystate.NotServed, keystate.Active, 1, 1, false},
		"a later sign-up":     {keystate.Unknown, keystate.Active, 0, 1, true},
		"a later epoch":       {keystate.Active, keystate.Disabled, 1, 2, true},
		"damaged":             {keystate.Damaged, keystate.NotServed, 1, 1, true},
		"only proposed":       {keystate.Active, keystate.Proposed, 1, 2, false},
		"the others are late": {keystate.Active, keystate.Active, 2, 1, false},
		"deleted":             {keystate.NotServed, keystate.Deleted, 1, 2, false},
		"left":                {keystate.Left, keystate.Active, 1, 2, false},
	} {
		own := []admin.KeysetInfo{{ID: "01", Name: "k", T: 2, Epoch: c.epoch, Kind: c.own}}
		others := []admin.NodeAnswer{{Name: "n2", Keysets: []admin.KeysetState{{ID: "01", Name: "k", Epoch: c.latest, Kind: c.theirs}}}}
		if got := lacking(own, others); (len(got) > 0) != c.want {
			t.Errorf("%s: got %q", name, got)
		}
	}
}
