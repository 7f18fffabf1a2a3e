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
	if f := r.Findings[0]; strings.Contains(f.Remedy, "echo") || strings.Join(f.Command, " ") != "keyset repair NAME" {
		t.Errorf("%+v", f)
	}
}
