//go:build system

package operations

import (
	"syscall"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/testtier"
)

// The commands of docs/tenants.md run as written. TestOperatorCounts and TestLife run its erasure.
func TestTenantsGuide(t *testing.T) { followTenantsGuide(t, "") }

func TestTenantsGuideOnThreeNodes(t *testing.T) {
	testtier.Costly(t)
	followTenantsGuide(t, "n4")
}

func followTenantsGuide(t *testing.T, absent string) {
	if !testtier.Installed(t, "curl") {
		t.Skip("the guide calls the agent with curl")
	}
	t.Parallel()
	s := newOperatedSite(t, absent)
	section := func(heading string) []e2e.PageBlock { return s.Blocks("tenants.md", heading) }
	s.allowSignUps()
	s.operate(section("## Sign up a tenant")...)

	const encrypt = `curl -s -o /dev/null -w '%{http_code}' --unix-socket transit.sock -d '{"plaintext":"eA=="}' http://agent/v1/transit/encrypt/tenant-7f3a`
	s.Await("shop", encrypt+" | grep -x 200")

	s.addClient("rotator", "orders: {rotate: true}")
	s.substitute("/var/tenants", "../shop/tenants")
	s.Shell("shop", "mkdir tenants; echo welcome | tae-client encrypt --keyset tenant-7f3a -o tenants/7f3a.tae")
	cover := section("## Cover all tenants with one inventory")
	s.operate(cover[0])
	s.FollowOn("rotator", cover[1:]...)

	s.operate(section("## Suspend a tenant")...)
	s.Await("shop", encrypt+" | grep -x 403")

	outage := section("## While a node is down")
	refill, claim := outage[0], outage[1]
	s.operate(refill)
	s.StopNode("n1")
	s.operate(claim)
	s.Shell("shop", "if (\n"+refill.Text+"); then exit 1; fi")
	s.Shell("shop", "test $(ls ready | wc -l) = 2; test $(ls pending | wc -l) = 1; tae-client decrypt claimed/*.tae --keyset $(ls claimed | head -n 1) | grep -x welcome")
	s.restart("n1")
	s.Await("shop", refill.Text)
	s.Shell("shop", "test $(ls ready | wc -l) = 3; test $(ls pending | wc -l) = 0")
}

func (s operatedSite) allowSignUps() {
	s.Helper()
	allow := s.Blocks("tenants.md", "## Allow sign-ups")
	if s.Absent != "" {
		s.substitute("modes:", s.quote("tenants.md", "suite: tae3")+", modes:")
	}
	s.operate(allow[0])
	for _, node := range s.Nodes { // as systemctl would
		e2e.OrFatal(s.T, node.Process.Signal(syscall.SIGHUP))
	}
	s.operate(allow[1])
}
