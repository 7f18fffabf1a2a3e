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
		own := []admin.KeysetInfo{{Name: "a", Epoch: 2, Kind: newest}, lostAtTwo("a", "n2", "n3"), lostAtTwo("b", "n2", "n3")}
		got := purgeable([]admin.EpochName{{Keyset: "a", Epoch: 1}, {Keyset: "b", Epoch: 1}}, own)
		if len(got) != want || got[want-1].Keyset != "b" {
			t.Errorf("%v: got %v, want %d epochs, and b's among them", newest, got, want)
		}
	}
}

// lostAtTwo returns a destroyed epoch whose archive n2 and n3 lack.
func lostAtTwo(keyset string, purgedBy ...string) admin.KeysetInfo {
	archive := &admin.Archive{Here: true, Lost: []string{"n2", "n3"}, PurgedBy: purgedBy}
	return admin.KeysetInfo{Name: keyset, Epoch: 1, T: 2, Kind: keystate.Destroyed, Archive: archive}
}

func TestPurgeIsAdvisedOnlyAfterThatOfTMembers(t *testing.T) {
	for count, want := range []int{0, 0, 1} {
		own := []admin.KeysetInfo{lostAtTwo("a", []string{"n2", "n3"}[:count]...)}
		if got := purgeable([]admin.EpochName{{Keyset: "a", Epoch: 1}}, own); len(got) != want {
			t.Errorf("%d members have purged it: got %v, want %d epochs", count, got, want)
		}
	}
}
