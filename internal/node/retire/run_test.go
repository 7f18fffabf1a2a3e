package retire

import (
	"testing"

	"github.com/tae/tae/protocol"
)

// A hold of one epoch stops the others of its keyset, so they must be in one window.
func TestWindowSplitsNoKeyset(t *testing.T) {
	for _, tc := range []struct{ keysets, epochs, want int }{
		{1, 1, 1},
		{40, 1, parallelPolls},
		{40, 3, 18},
		{2, 40, 40},
	} {
		var targets []target
		for i := range tc.keysets * tc.epochs {
			targets = append(targets, target{protocol.KeysetID{byte(i / tc.epochs)}, uint16(i % tc.epochs)})
		}
		if got := windowSize(targets); got != tc.want {
			t.Errorf("%+v: %d", tc, got)
		}
	}
}
