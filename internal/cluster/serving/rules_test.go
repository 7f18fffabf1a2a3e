package serving

import "testing"

func TestWithdrawnFrom(t *testing.T) {
	for _, c := range []struct {
		first, second  Reason
		leftover, want bool
	}{
		{Disabled, Deleted, false, true},
		{Deleted, Serves, false, false},
		{Deleted, Serves, true, true},
		{Disabled, Serves, true, false},
		{Silent, Missing, true, false},
	} {
		members := Members{{Reason: c.first}, {Reason: c.second}}
		if got := members.WithdrawnFrom(2, c.leftover); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
