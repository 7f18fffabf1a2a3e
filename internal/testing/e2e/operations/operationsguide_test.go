//go:build system

package operations

import (
	"regexp"
	"strings"
	"testing"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/testtier"
)

// The commands of the pages in docs/operations run as written.
func TestOperationsGuides(t *testing.T) { followOperationsGuides(t, "") }

func TestOperationsGuidesOnThreeNodes(t *testing.T) {
	testtier.Costly(t)
	followOperationsGuides(t, "n4")
}

func followOperationsGuides(t *testing.T, absent string) {
	t.Parallel()
	s := newOperatedSite(t, absent)
	section := func(page, heading string) []e2e.PageBlock { return s.Blocks("operations/"+page, heading) }
	find := func(pattern, text string) string {
		t.Helper()
		match := regexp.MustCompile(pattern).FindStringSubmatch(text)
		if match == nil {
			t.Fatalf("no %s in\n%s", pattern, text)
		}
		return match[1]
	}
	oldKey, members := s.shopKey(), s.Members()
	s.secondEpoch()

	t.Log("a new keyset")
	creation := s.Blocks("operations.md", "## Orders by some operators")
	s.operate(creation[0])
	s.Await("n3", "tae-node keyset list --pending --dir node | grep invoices")
	s.operate(creation[1])
	s.Approve("shop: {rights: {invoices: {encrypt: true}}}")
	for _, node := range members {
		s.AwaitKeyset(node, func(k admin.KeysetInfo) bool { return k.Name == "invoices" && k.Serving })
	}

	t.Log("a held destruction")
	held := section("alerts.md", "## A destruction is held")
	s.addClient("rotator", "orders: {rotate: true}")
	s.Shell("shop", "mkdir known forgotten; cp old.tae known; cp old.tae forgotten")
	s.Save("rotator", "stores.yaml", "version: 1\nkeyset: orders\nstores:\n  - {name: known, path: ../shop/known, writers: [shop]}\n")
	s.exits(20, "n1", held[2].Text, "no pass has covered")
	s.Shell("rotator", "tae-client rotate --stores stores.yaml")
	s.operate(held[2])
	s.Shell("shop", "if tae-client decrypt old.tae; then exit 1; fi")
	// Resuming makes the node ask the others at once, and not after 20 s.
	s.Await("n1", "tae-node keyset resume orders --dir node; tae-node doctor --dir node | grep held")
	s.operate(held[:2]...)
	s.Shell("shop", "tae-client decrypt old.tae | grep -x april")
	s.Shell("rotator", "echo '  - {name: forgotten, path: ../shop/forgotten, writers: [shop]}' >> stores.yaml; tae-client rotate --stores stores.yaml")
	s.operate(held[2:]...)
	for _, node := range s.Members() { // each must first learn that the others no longer cancel it
		s.Await(node, "tae-node keyset resume orders --dir node; tae-node keyset list --dir node | grep 'destruction scheduled'")
	}

	t.Log("clients")
	rights := section("clients.md", "## Grant and revoke rights")
	s.EditAccess(rights[0].Text)
	rights[1].Output = "+ shop may rotate until 2030-01-31T18:00:00Z under orders\nversion 4: in force on " + strings.Join(members, ", ") + "\n"
	s.operate(rights[1:]...)
	s.addClient("support", "")
	grant := section("clients.md", "## Approve one decryption")
	s.Shell("shop", "cp order.tae record.tae; cp record.tae ../support")
	s.substitute("OBJECT_ID", find(`identity\W+([0-9a-f]{64})`, s.Shell("shop", grant[0].Text)))
	s.Shell("support", "if tae-client decrypt record.tae; then exit 1; fi")
	s.operate(grant[1:]...)
	newKey := section("clients.md", "## Change a client's key")
	for range 2 {
		s.Shell("shop", "cp client.key old.key")
		key := find(`(ed25519:\S+)`, s.Shell("shop", newKey[0].Text))
		s.substitute("PUBLIC_KEY", key)
		s.substitute("OLD_KEY", oldKey)
		s.operate(newKey[1])
		s.giveClusterFile("shop")
		s.operate(newKey[2:]...)
		s.Shell("shop", "if TAE_CLIENT_KEY_FILE=$PWD/old.key tae-client decrypt order.tae; then exit 1; fi")
		oldKey = key
	}
	s.Shell("shop", "mkdir receipts; tae-client --receipts receipts decrypt order.tae | grep -x may")

	t.Log("audit logs")
	s.Shell("auditor", `cp -R ../shop/receipts .; tae-node access export --cluster --dir ../n1/node > cluster.yaml
		for node in `+strings.Join(members, " ")+`; do mkdir $node; cp -R ../$node/node/audit $node; done`)
	search := section("audit.md", "## Search")
	find(`(shop)`, s.Shell("auditor", search[0].Text))
	find(`(support)`, s.Shell("auditor", search[1].Text))
	s.operate(section("audit.md", "## Verify")...)
	s.Shell("auditor", "tae-node audit verify --cluster ../n1/node/cluster.yaml --receipts receipts n?/audit 2>&1 | grep 'lacks the client'")

	t.Log("backups")
	s.destroyFirstEpoch()
	s.operate(section("backups.md", "## Purge an epoch")...)
	s.StopNode("n2")
	s.Shell("shop", "echo june | tae-client encrypt --keyset invoices -o invoice.tae")
	s.operate(section("backup-tasks.md", "## Change the node's passphrase")...)
	s.restart("n2")
	s.AwaitEpoch(2)
	s.Shell("n2", "mv passphrase offline") // as when it is bound to the TPM
	s.Await("n2", "tae-node doctor --dir node > report; grep 'warn  passphrase' report")

	t.Log("a replaced node")
	lost := members[len(members)-1]
	s.StopNode(lost)
	s.Shell("n5", "cp ../n1/node/cluster.yaml ../n1/node/policy.yaml .; tae-node backup keygen -o backup.key > n5.recipient")
	s.operate(s.spareSteps()...)
	s.restart("n5")
	s.everywhere("cp ../n5/n5.pub .")
	replacement := s.evictionSteps("operations/membership.md", "## Replace a lost node")
	s.begin(replacement[0])()
	s.begin(replacement[1])()
	s.Await("n5", "tae-node keyset list --dir node | grep -E '^orders .*,n5 +3 .* active'")
	s.operate(replacement[2:]...)
	s.Shell("shop", "tae-client decrypt order.tae | grep -x may")
}
