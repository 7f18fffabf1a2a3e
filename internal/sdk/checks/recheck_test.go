package checks

import (
	"testing"

	"github.com/tae/tae/protocol"
)

func TestRequirementIsDropped(t *testing.T) {
	keyset, other := protocol.KeysetID{1}, protocol.KeysetID{2}
	// Each member says y if it requires the checks and n if it does not, or is silent.
	for _, c := range []struct {
		members   string
		threshold int
		want      bool
	}{
		{"nnnn", 2, true},
		{"nn--", 2, true},
		{"yyyy", 2, false},
		{"----", 2, false},
		{"n---", 2, false},
		{"ny--", 2, false},
		{"nnyy", 2, false},
		{"nny-", 2, false},
		{"nnnny", 3, false},
		{"nnny-", 3, true},
		{"nn---", 3, false},
	} {
		r := requirement{threshold: c.threshold}
		responses := requiredByNode{{0xff}: nil} // a node that is no member
		for i, says := range c.members {
			key := [32]byte{byte(i)}
			r.members = append(r.members, key)
			if says != '-' {
				responses[key] = map[protocol.KeysetID]bool{keyset: says == 'y', other: true}
			}
		}
		if got := r.isDropped(keyset, responses); got != c.want {
			t.Errorf("%s at t = %d: got %t", c.members, c.threshold, got)
		}
	}
}
