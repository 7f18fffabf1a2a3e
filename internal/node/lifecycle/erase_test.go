package lifecycle

import (
	"slices"
	"strings"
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

// n1 has joined a reshare in which n4 takes the place of n2. It covers epochs 2 and 3, and leaves out epoch 1.
func TestDestructionOvertakesReshare(t *testing.T) {
	const destroyed, deleted = "propose it again", "deleted the keyset"
	for name, c := range map[string]struct {
		epoch, signer int
		phase         keygen.Phase
		want          string // the reason for the abort, if any
	}{
		"a retired epoch":           {2, 3, keygen.AwaitCommits, destroyed},
		"the active epoch":          {3, 3, keygen.AwaitCommits, deleted},
		"an epoch that is left out": {1, 3, keygen.AwaitCommits, ""},
		"a departing member":        {2, 2, keygen.AwaitCommits, ""},
		"its deletion":              {3, 2, keygen.AwaitCommits, ""},
		"all have joined":           {2, 3, keygen.AwaitReveals, ""},
		"this node has signed":      {2, 3, keygen.AwaitCertificates, ""},
	} {
		t.Run(name, func(t *testing.T) {
			epochs := []*Attempt{complete(generated(1, 1)), complete(generated(2, 1)), complete(generated(3, 1))}
			epochs[c.epoch-1].DestroyedBy = []int{c.signer}
			p, _ := reshare(2, 4, epochs[1].Cert, epochs[2].Cert)
			change := &Attempt{ID: keygen.IDOf(p.Terms), Terms: p.Terms, Base: p.Base, Phase: c.phase, Joint: []uint16{2, 3}}
			v := viewOf(1, append(epochs, change)...)
			if c.want == "" {
				wantActions(t, Settle(v))
				return
			}

			wantActions(t, Settle(v), change.action(OpAbort, Overtaken))
			change.Phase, change.Aborted = keygen.Abandoned, true
			wantActions(t, Settle(v))
			if got := v.WhyOvertaken(change); !strings.Contains(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestDestructionOvertakesNoNextEpoch(t *testing.T) {
	active, next := complete(generated(1, 1), 3), generated(2, 1)
	wantActions(t, Settle(viewOf(1, active, &Attempt{ID: keygen.IDOf(&next.Terms), Terms: &next.Terms, Base: active.Cert, Phase: keygen.AwaitCommits})))
}

func TestDeleteWithLost(t *testing.T) {
	earlier, lost := complete(generated(1, 1)), keygen.ID{Epoch: 2, Attempt: 1}
	discard := Action{OpDiscard, lost, 2, GivenUp}
	with := func(attempts ...*Attempt) View { return NewView(keyOf(1), fourNodes{}, attempts, []keygen.ID{lost}) }

	_, err := Delete(with(earlier))
	wantError(t, err, "damaged")
	actions, err := DeleteWithLost(with(earlier))
	wantError(t, err, "")
	wantActions(t, actions, earlier.action(OpDestroy, Deleted), discard)

	// A crash has come before the last action.
	actions, err = DeleteWithLost(with(stored(earlier.Cert, keygen.Destroyed, 1)))
	wantError(t, err, "")
	wantActions(t, actions, discard)

	_, err = DeleteWithLost(with(stored(earlier.Cert, keygen.AwaitKeys)))
	wantError(t, err, "damaged")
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
