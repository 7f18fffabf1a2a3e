package client

import "testing"

func TestMayTakeElements(t *testing.T) {
	for _, c := range []struct{ n, t, least int }{
		{4, 2, 2}, {3, 2, 2}, {5, 3, 3}, {10, 5, 5}, // the t-1 faulty nodes are too few
		{4, 3, 2}, {2, 2, 1}, {3, 3, 1}, // so many old nodes leave no quorum for seeds
	} {
		if mayTakeElements(c.least-1, c.n, c.t) || !mayTakeElements(c.least, c.n, c.t) {
			t.Errorf("%d of %d: want elements from %d refusals on", c.t, c.n, c.least)
		}
	}
}
