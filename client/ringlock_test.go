package client

import (
	"context"
	"errors"
	"testing"

	"github.com/tae/tae/protocol"
)

// Two readers have failed. One good verdict must not lift the lock of the other.
func TestLockNeedsEveryVerdict(t *testing.T) {
	impatient, cancel := context.WithCancel(t.Context())
	cancel()
	for _, test := range []struct {
		verdicts []bool
		want     error
	}{
		{nil, context.Canceled},
		{[]bool{true}, context.Canceled},
		{[]bool{true, true}, nil},
		{[]bool{false}, ErrLocked},
		{[]bool{true, false}, ErrLocked},
		{[]bool{false, true}, ErrLocked},
		{[]bool{false, false}, ErrLocked},
	} {
		var locks lockedObjects
		object := protocol.Identity{1}
		locks.add(object)
		locks.add(object)
		for _, verified := range test.verdicts {
			locks.settle(object, verified)
		}
		if err := locks.await(impatient, object); !errors.Is(err, test.want) {
			t.Errorf("after %v: got %v, want %v", test.verdicts, err, test.want)
		}
	}
}
