package operations

import (
	"syscall"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/testtier"
)

// docs/tenants.md runs as written, except that nobody waits 30 days.
func TestTenantsGuide(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	s := newOperatedSite(t)
	section := func(heading string) []e2e.PageBlock { return e2e.PageBlocks(t, "tenants.md", heading) }
	allow := section("## Allow sign-ups")
	s.operate(allow[0])
	for _, node := range s.Nodes { // as systemctl would
		e2e.OrFatal(t, node.Process.Signal(syscall.SIGHUP))
	}
	s.operate(allow[1])
	s.operate(section("## Sign up a tenant")...)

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

	erasure := section("## Erase tenants")
	s.Shell("shop", "ls ready > week-12.txt")
	s.everywhere("cp ../shop/week-12.txt .")
	s.operate(erasure[0])
	s.Shell("shop", "tae-client keyset state --names week-12.txt --expect disabled; if "+erasure[1].Text+"then exit 1; fi")
	s.everywhere("tae-node keyset delete --names week-12.txt --cancel --dir node")
	s.Shell("shop", "tae-client keyset state --names week-12.txt --expect active")
	s.everywhere("xargs -n 1 tae-node keyset delete --now --yes --dir node < week-12.txt")
	s.operate(erasure[1])

	t.Log("a new member takes over the deleted names")
	s.StopNode("n4")
	s.Shell("n5", "cp ../n1/node/cluster.yaml ../n1/node/policy.yaml .; tae-node backup keygen -o backup.key > n5.recipient")
	s.operate(e2e.PageBlocks(t, "operations/membership.md", "## Prepare a new node")...)
	s.restart("n5")
	s.everywhere("cp ../n5/n5.pub .")
	replacement := e2e.PageBlocks(t, "operations/membership.md", "## Replace a lost node")
	s.begin(replacement[0])()
	s.begin(replacement[1])()
	s.Await("n5", "test $(tae-node keyset list --dir node | grep -c deleted) = 3")
	s.Await("shop", erasure[1].Text)
	s.Shell("shop", "tae-client keyset create tenant-later")
}
