package lifecycle

import (
	"slices"
	"testing"

	"github.com/tae/tae/protocol/keygen"
)

func wantActions(t *testing.T, got []Action, want ...Action) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got actions %v, want %v", got, want)
	}
}

// After a crash in a joint reshare, epoch 1 is in three files.
func TestOrderOfDestruction(t *testing.T) {
	first, second := generated(1, 1), generated(2, 1)
	_, next := reshare(2, 2, first, second)
	old, staged, active, joint := complete(first), complete(next[0]), complete(second), aborted(next[1], second)
	joint.Joint = []uint16{1, 2}
	v := viewOf(1, old, staged, active, joint)
	others := []Action{staged.action(OpDestroy, SameEpoch), {OpDrop, joint.ID, 1, SameEpoch}}

	wantActions(t, Settle(v))
	actions, err := Destroy(v, old, Ordered)
	wantError(t, err, "")
	wantActions(t, actions, append(others, old.action(OpDestroy, Ordered))...)
	actions, err = Delete(v)
	wantError(t, err, "")
	wantActions(t, actions, append(others, old.action(OpDestroy, Deleted), joint.action(OpDestroy, Deleted), active.action(OpDestroy, Deleted))...)
}

// A restored node has missed a reshare of epoch 1, and then epoch 2. It repairs the later epoch first.
func TestRepairSupersedesShareOfRetiredEpoch(t *testing.T) {
	first, second := generated(1, 1), generated(2, 1)
	_, next := reshare(2, 4, first)
	second.Version, second.Generation, second.Members = next[0].Version, next[0].Generation, next[0].Members
	old, repaired, active := complete(first), complete(next[0]), complete(second)
	wantActions(t, Settle(viewOf(1, old, active)))
	wantActions(t, Settle(viewOf(1, old, repaired, active)), old.action(OpRemove, Superseded))
}

func TestMayFollowDestruction(t *testing.T) {
	for _, by := range [][]int{nil, {2}, {2, 3}} {
		retired, active := complete(generated(1, 1), by...), complete(generated(2, 1), by...)
		v := viewOf(1, retired, active)
		if got, want := MayFollowDestruction(v, retired), len(by) == 2; got != want {
			t.Errorf("retired epoch destroyed by %v: got %v, want %v", by, got, want)
		}
		if MayFollowDestruction(v, active) {
			t.Errorf("active epoch destroyed by %v: got true, want false", by)
		}
		wantActions(t, Settle(v))
	}
}

func TestDiscard(t *testing.T) {
	active, lost := generated(2, 1), keygen.ID{Epoch: 1, Attempt: 2}
	v := NewView(keyOf(1), fourNodes{}, []*Attempt{complete(active)}, []keygen.ID{lost})
	discard := func(responded int, shown map[uint16]Shown) []Action {
		return Discard(v, &active.Terms, shown, responded)
	}
	wantActions(t, discard(1, nil))
	wantActions(t, discard(2, nil), DiscardObsolete(lost))
	wantActions(t, discard(2, map[uint16]Shown{1: {generated(1, 2), 2}}))
	wantActions(t, discard(2, map[uint16]Shown{1: {generated(1, 1), 1}}))
	wantActions(t, discard(2, map[uint16]Shown{1: {generated(1, 1), 2}}), DiscardObsolete(lost))
}

func TestToArchive(t *testing.T) {
	first, second := generated(1, 1), generated(2, 1)
	_, next := reshare(2, 2, first, second)
	certified := aborted(next[1], second)
	certified.Joint = []uint16{1, 2}
	uncertified := *certified
	uncertified.Certified, uncertified.Holds = false, false
	for name, c := range map[string]struct {
		other *Attempt
		want  string
	}{
		"a certified reshare":    {certified, "not complete"},
		"an uncertified reshare": {&uncertified, ""},
	} {
		t.Run(name, func(t *testing.T) {
			v := viewOf(1, complete(first), complete(second), c.other)
			actions, err := Destroy(v, v.Attempts[0], Ordered)
			wantError(t, err, "")
			id, err := ToArchive(v, actions)
			if wantError(t, err, c.want); err == nil && (id == nil || *id != v.Attempts[0].ID) {
				t.Errorf("got %v, want epoch 1", id)
			}
		})
	}
}
