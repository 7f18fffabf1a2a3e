package lifecycle

import (
	"testing"

	"github.com/tae/tae/protocol/keygen"
)

// A member may hold the certificate of a first epoch until all have aborted the attempt. A node that
// joined the next attempt earlier could give the epoch a second set of keys.
func TestRetryNeedsAllAborts(t *testing.T) {
	retry := Proposal{Terms: &generated(1, 2).Terms}
	const refused = "attempt 1 has not been aborted by all members"
	wantError(t, MayJoin(viewOf(2), retry), refused)
	for phase, want := range map[keygen.Phase]string{
		keygen.AwaitCommits:      refused,
		keygen.AwaitCertificates: refused,
		keygen.Complete:          refused,
		keygen.Abandoning:        refused,
		keygen.Abandoned:         "",
	} {
		t.Run(phase.String(), func(t *testing.T) {
			wantError(t, MayJoin(viewOf(2, stored(generated(1, 1), phase)), retry), want)
		})
	}
}
