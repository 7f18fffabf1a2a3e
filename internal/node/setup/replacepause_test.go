package setup

import (
	"testing"
	"time"

	"github.com/tae/tae/internal/node/peer"
)

func TestReplacePause(t *testing.T) {
	for step, want := range map[time.Duration]time.Duration{time.Millisecond: 200 * time.Millisecond, 100 * time.Millisecond: 500 * time.Millisecond} {
		if got := replacePause(step); got != want {
			t.Errorf("after a step of %v: %v, want %v", step, got, want)
		}
	}
	// A step renews the lease only after it has waited for the other nodes.
	const lease = 3 * peer.ProbeTimeout
	if gap := replacePause(time.Hour) + peer.ProbeTimeout; gap > 2*lease/3 {
		t.Errorf("%v may pass between two renewals of a lease of %v", gap, lease)
	}
}
