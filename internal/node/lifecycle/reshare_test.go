package lifecycle

import (
	"testing"

	"github.com/tae/tae/protocol/keygen"
)

// Epochs 1 and 3 are live, and the proposal puts n4 in the place of n2.
func TestMayJoinJointReshare(t *testing.T) {
	first, active := generated(1, 1), generated(3, 1)
	p, _ := reshare(5, 4, first, active)
	_, rival := reshare(5, 2, first)
	for name, c := range map[string]struct {
		view View
		want string
	}{
		"a dealer with these epochs": {viewOf(1, complete(first), complete(active)), ""},
		"a new member":               {viewOf(4), ""},
		"a dealer without one":       {viewOf(1, complete(active)), "but epochs [3] are live on n1"},
		"a dealer with another":      {viewOf(1, complete(first), complete(generated(2, 1)), complete(active)), "but epochs [1 2 3] are live on n1"},

		"destroyed by a departing member": {viewOf(1, complete(first, 2), complete(active)), ""},
		"destroyed by a remaining member": {viewOf(1, complete(first, 3), complete(active)), "epoch 1 is destroyed on n3 but still live"},

		"shares of an aborted epoch":         {viewOf(1, complete(first), aborted(generated(2, 1), first), complete(active)), "signed keys for the aborted epoch 2"},
		"shares under the proposal's number": {viewOf(1, complete(first), aborted(rival[0], first), complete(active)), "holds attempt 5 at epoch 1"},
	} {
		t.Run(name, func(t *testing.T) { wantError(t, MayJoin(c.view, p), c.want) })
	}
}

// n1 was restored from before a reshare, and has an outdated share of epoch 1. The adversary proposes
// to leave that epoch out. n3 still needs it, except in the control.
func TestGameOutdatedMemberOmitsEpoch(t *testing.T) {
	first, second := generated(1, 1), generated(2, 1)
	_, current := reshare(2, 2, first, second)
	p, _ := reshare(3, 2, current[1])
	outdated := complete(first)
	wantError(t, MayJoin(viewOf(1, outdated, complete(current[1])), p), "not of the current generation")
	outdated.Closed = true
	wantError(t, MayJoin(viewOf(1, outdated, complete(current[1])), p), "")
	for _, control := range []bool{false, true} {
		kept := complete(current[0])
		kept.Closed = true
		if control {
			kept.DestroyedBy = []int{1, 2}
		}
		if won := MayJoin(viewOf(3, kept, complete(current[1])), p) == nil; won != control {
			t.Errorf("control %v: n3 joins the reshare: %v", control, won)
		}
	}
}

// A former member is no dealer, so its epochs need not match. It must still not get back one
// that it has destroyed.
func TestReturningMemberKeepsEpochDestroyed(t *testing.T) {
	first, second := generated(1, 1), generated(2, 1)
	_, without := reshare(2, 4, first, second)
	back, _ := reshare(3, 2, without...)
	left := stored(without[1], keygen.Left)
	wantError(t, MayJoin(viewOf(2, left), back), "")
	wantError(t, MayJoin(viewOf(2, stored(first, keygen.Destroyed, 2), left), back), "epoch 1 is destroyed on n2")
}
