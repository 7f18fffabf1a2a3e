package operator

import (
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

func TestStillRefusing(t *testing.T) {
	kept := []admin.KeysetInfo{{ID: "k", Epoch: 1, Members: []string{"n1", "n2"}}}
	for name, c := range map[string]struct {
		epochs            []keystate.State // of n2, from the first
		refusing, unknown int
	}{
		"active":               {epochs: []keystate.State{keystate.Active}},
		"retired":              {epochs: []keystate.State{keystate.Retired, keystate.Active}},
		"closed":               {epochs: []keystate.State{keystate.Closed, keystate.Active}, refusing: 1},
		"in a disabled keyset": {epochs: []keystate.State{keystate.Retired, keystate.Disabled}, refusing: 1},
		"destroyed":            {epochs: []keystate.State{keystate.DestroyedHere}, refusing: 1},
		"silent":               {unknown: 1},
	} {
		member := admin.NodeAnswer{Name: "n2"}
		for i, state := range c.epochs {
			member.Keysets = append(member.Keysets, admin.KeysetState{ID: "k", Epoch: uint16(i + 1), Kind: state})
		}
		refusing, unknown := StillRefusing(kept, []admin.NodeAnswer{member, {Name: "spare"}})
		if len(refusing) != c.refusing || len(unknown) != c.unknown {
			t.Errorf("%s: got %v and %v, want %+v", name, refusing, unknown, c)
		}
	}
}
