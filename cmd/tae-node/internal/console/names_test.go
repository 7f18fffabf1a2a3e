package console

import (
	"cmp"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
)

func TestCompareNames(t *testing.T) {
	sorted := []string{"", "2", "10", "t", "t-", "t-01", "t-1", "t-1-a", "t-2", "t-2-9", "t-2-10", "t-10", "t-99999999999999999999999", "t-a", "u"}
	for i, a := range sorted {
		for j, b := range sorted {
			if got, want := cmp.Compare(compareNames(a, b), 0), cmp.Compare(i, j); got != want {
				t.Errorf("%q and %q: got %d, want %d", a, b, got, want)
			}
		}
	}
}

func TestKeysetFilter(t *testing.T) {
	get := pages(showing(t, withTenants(t, "tenant-10", "tenant-2", "old-tenant-1")))
	for filter, want := range map[string]string{
		"":          "old-tenant-1 orders tenant-2 tenant-10",
		"Tenant-1":  "old-tenant-1 tenant-10",
		"tenant-*":  "tenant-2 tenant-10",
		"*-1,order": "old-tenant-1 orders",
		"nant*":     "",
	} {
		if got := strings.Join(listed(get(t, "?q="+filter)), " "); got != want {
			t.Errorf("%q: got %q, want %q", filter, got, want)
		}
	}
}

func TestClientsPageShowsEveryRight(t *testing.T) {
	o := healthyNode(t)
	rights := config.PolicyRights{Encrypt: true, Decrypt: true, Rotate: true, Create: true,
		Compute: &config.ComputeRights{Write: []config.Hash{{1}}, Run: []config.Hash{{2}}}}
	o.Cluster.Clients = map[string]config.PublicKey{"signup": {1}}
	o.Policy.Clients = map[string]map[string]config.PolicyRights{"signup": {"tenant-*": rights}}
	get := pages(showing(t, o))
	for _, right := range rights.List() {
		get(t, "clients?q=sign*", `title="`+string(right)+`"`)
	}
}
