package operator

import (
	"slices"
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/memberstates"
)

func TestMemberStates(t *testing.T) {
	memberstates.Each(4, func(c memberstates.Case) {
		own, others := c.AtFirst(t)
		repaired, deleted := ToRepair(own.Keysets, others, func(string) bool { return true })
		rotated := OwnKeysets(own.Keysets, deleted)
		want := 1
		if c.Deleted {
			want = 0
		}
		if len(repaired) != want || len(rotated) != want || len(deleted) != 1-want {
			t.Errorf("%v: got %v to repair, %v to rotate and %d left out", c, repaired, rotated, len(deleted))
		}
	})
}

func TestEndsByDeletion(t *testing.T) {
	deleted := map[string]admin.KeysetInfo{"ordered": {Deletion: new(admin.Destruction)}, "missed": {},
		"leftover": {Leftover: true, Deletion: &admin.Destruction{State: admin.DestructionScheduled}},
		"held":     {Leftover: true, Deletion: &admin.Destruction{State: admin.DestructionHeld}}}
	for _, c := range []struct {
		keyset admin.KeysetExposure
		want   bool
	}{
		{admin.KeysetExposure{Name: "ordered", Stage: admin.StageNoNewEpoch}, true},
		{admin.KeysetExposure{Name: "ordered", Stage: admin.StageHeld}, false},
		{admin.KeysetExposure{Name: "leftover", Stage: admin.StageHeld}, true},
		{admin.KeysetExposure{Name: "held", Stage: admin.StageHeld}, false},
		{admin.KeysetExposure{Name: "missed", Stage: admin.StageNoNewEpoch}, false},
		{admin.KeysetExposure{Name: "live", Stage: admin.StageNoNewEpoch}, false},
	} {
		if got := EndsByDeletion(c.keyset, deleted); got != c.want {
			t.Errorf("%s at stage %s: got %v", c.keyset.Name, c.keyset.Stage, got)
		}
	}
}

func TestToAbort(t *testing.T) {
	names, leftOut := ToAbort([]admin.KeysetInfo{
		{Name: "idle", Epoch: 1, Kind: keystate.Active},
		{Name: "proposed", Epoch: 2, Kind: keystate.Proposed},
		{Name: "joined", Epoch: 2, Kind: keystate.AwaitCommits},
		{Name: "repair", Kind: keystate.Repairing},
		{Name: "sign-up", Epoch: 1, Kind: keystate.AwaitCommits},
		{Name: "revealed", Epoch: 2, Kind: keystate.AwaitReveals},
		{Name: "revealed", Kind: keystate.Repairing},
	})
	if !slices.Equal(names, []string{"joined", "proposed", "repair"}) || !slices.Equal(leftOut, []string{"revealed", "sign-up"}) {
		t.Errorf("got %q, and left out %q", names, leftOut)
	}
}
