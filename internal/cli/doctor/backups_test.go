package doctor

import (
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

func TestNoPurgeIsAdvisedWhileTheNodeIsBehind(t *testing.T) {
	for newest, want := range map[keystate.State]int{
		keystate.Active: 2, keystate.Destroyed: 2,
		keystate.NotServed: 1, keystate.Starting: 1, keystate.Damaged: 1,
	} {
		own := []admin.KeysetInfo{{Name: "a", Epoch: 2, Kind: newest}, {Name: "a", Epoch: 1, Kind: keystate.Destroyed}, {Name: "b", Epoch: 2, Kind: keystate.Active}}
		got := purgeable([]admin.EpochName{{Keyset: "a", Epoch: 1}, {Keyset: "b", Epoch: 1}}, own)
		if len(got) != want || got[want-1].Keyset != "b" {
			t.Errorf("%v: got %v, want %d epochs, and b's among them", newest, got, want)
		}
	}
}
