package doctor

import (
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

func TestRemedyOmitsInvalidNameFromPeer(t *testing.T) {
	r := testSite.newReport()
	r.holdings([]admin.NodeAnswer{{Name: "n2", Keysets: []admin.KeysetState{{Name: "x; echo", N: 2, Kind: keystate.Active}}}, {Name: "n1"}})
	if got := spellOut(r.Findings[0].Remedies); strings.Contains(got, "echo") || !strings.Contains(got, "on n1: `tae-node keyset repair NAME") {
		t.Errorf("got %q, want a repair of NAME", got)
	}
}
