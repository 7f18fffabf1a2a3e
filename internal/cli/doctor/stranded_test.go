package doctor

import (
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// Only n2 has epoch 2 of a keyset at 2 of 3, unless n3 responds.
func TestNoImpossibleRepair(t *testing.T) {
	const missing = "damaged: missing; run `tae-node keyset repair k` to fetch its keys"
	earlier := admin.KeysetInfo{ID: "01", Name: "k", N: 3, T: 2, Epoch: 1, Attempt: 1, Kind: keystate.Active, Members: []string{"n1", "n2", "n3"}}
	damaged := admin.KeysetInfo{ID: "01", Name: "k", Epoch: 2, Attempt: 1, Kind: keystate.Damaged, State: missing}
	newest := []admin.KeysetState{{ID: "01", Name: "k", N: 3, T: 2, Epoch: 2, Attempt: 1, Kind: keystate.Active, State: "active"}}
	report := func(own []admin.KeysetInfo, third admin.NodeAnswer) *Report {
		third.Name = "n3"
		p, others := process{status: &admin.NodeStatus{Node: "n1", Keysets: own}}, []admin.NodeAnswer{{Name: "n2", Keysets: newest}, third}
		r := testSite.newReport()
		r.diagnose(p, others)
		r.running("/d", new(config.Cluster), p)
		r.answers(t.TempDir(), new(config.Cluster), &config.Node{Name: "n1"}, p, others, "")
		return r
	}

	for name, own := range map[string][]admin.KeysetInfo{"without the keyset": nil, "behind": {earlier}, "damaged": {damaged}} {
		got := printed(t, report(own, admin.NodeAnswer{Error: "unreachable"}))
		if !strings.Contains(got, "A keyset is in too few backups") || strings.Contains(got, "keyset repair") || strings.Contains(got, "keyset delete") {
			t.Errorf("%s: got\n%swant the guide, and neither a repair nor a deletion", name, got)
		}
	}
	got := printed(t, report([]admin.KeysetInfo{damaged}, admin.NodeAnswer{Keysets: newest}))
	if strings.Contains(got, "too few backups") || !strings.Contains(got, "keyset repair k") {
		t.Errorf("with t holders: got\n%swant a repair", got)
	}
}
