package dkg

import (
	"strings"
	"testing"
)

// A deal from an empty seed would be sealed under a key that anybody can compute.
func TestWipedSeedDealsNothing(t *testing.T) {
	c := fresh(t, 2, 2)
	r := c.runs[1]
	r.seed.Wipe()
	err := r.Add(PhaseKeys, 2, c.runs[2].Say(PhaseKeys))
	if err == nil || !strings.Contains(err.Error(), "wiped") || r.Say(PhaseDeals) != nil {
		t.Errorf("got %v and a deal of %d bytes, want an error about the seed and no deal", err, len(r.Say(PhaseDeals)))
	}
}
