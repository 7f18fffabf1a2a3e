package archives

import "testing"

func TestHearsayKeepsTheHighestEpoch(t *testing.T) {
	heard := hearsay{Epochs: map[string]uint16{}}
	for _, epoch := range []uint16{0, 3, 1} {
		heard.add(hearsay{Epochs: map[string]uint16{"orders": epoch}})
	}
	if got := heard.Epochs["orders"]; got != 3 {
		t.Errorf("got epoch %d, want 3", got)
	}
}
