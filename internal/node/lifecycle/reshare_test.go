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
