package e2e

import (
	"regexp"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

// The commands of the pages in docs/operations run as written.
func TestOperationsGuides(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	s := newOperatedSite(t)
	section := func(page, heading string) []pageBlock { return pageBlocks(t, "operations/"+page, heading) }
	find := func(pattern, text string) string {
		t.Helper()
		match := regexp.MustCompile(pattern).FindStringSubmatch(text)
		if match == nil {
			t.Fatalf("no %s in\n%s", pattern, text)
		}
		return match[1]
	}
	s.secondEpoch()

	t.Log("a held destruction")
	held := section("alerts.md", "## A destruction is held")
	s.operate(held[2])
	s.run("shop", "if tae-client decrypt old.tae; then exit 1; fi")
	// Resuming makes the node ask the others at once, and not after 20 s.
	s.await("n1", "tae-node keyset resume orders --dir node; tae-node doctor --dir node | grep held")
	s.operate(held[:2]...)
	s.run("shop", "tae-client decrypt old.tae | grep -x april")
	s.operate(held[2:]...)
	s.everywhere("tae-node keyset list --dir node | grep 'destruction scheduled'")

	t.Log("clients")
	s.operate(section("clients.md", "## Grant and revoke rights")...)
	s.addClient("support", "")
	grant := section("clients.md", "## Approve one decryption")
	s.run("shop", "cp order.tae record.tae; cp record.tae ../support")
	s.substitute("OBJECT_ID", find(`identity\W+([0-9a-f]{64})`, s.run("shop", grant[0].text)))
	s.run("support", "if tae-client decrypt record.tae; then exit 1; fi")
	s.operate(grant[1:]...)
	newKey := section("clients.md", "## Change a client's key")
	oldKey := find(`(ed25519:\w+)`, s.run("shop", "cat shop.pub"))
	for round := range 2 {
		s.run("shop", "cp client.key old.key")
		key := find(`(ed25519:\S+)`, s.run("shop", newKey[0].text))
		s.substitute("PUBLIC_KEY", key)
		s.substitute("OLD_KEY", oldKey)
		s.operate(newKey[1:3]...)
		if round == 1 {
			s.run("n1", "tae-node client retire-key shop ../shop/shop.pub --dir node 2>&1 | grep 'already retired, and shop still has 2'")
		}
		s.operate(newKey[3:]...)
		s.run("shop", "if TAE_CLIENT_KEY_FILE=$PWD/old.key tae-client decrypt order.tae; then exit 1; fi")
		oldKey = key
	}
	s.run("shop", "mkdir receipts; tae-client --receipts receipts decrypt order.tae | grep -x may")

	t.Log("audit logs")
	s.run("auditor", `cp -R ../shop/receipts ../n1/node/cluster.yaml .
		for node in n1 n2 n3 n4; do mkdir $node; cp -R ../$node/node/audit $node; done`)
	search := section("audit.md", "## Search")
	find(`(shop)`, s.run("auditor", search[0].text))
	find(`(support)`, s.run("auditor", search[1].text))
	s.operate(section("audit.md", "## Verify")...)

	t.Log("backups")
	s.destroyFirstEpoch()
	s.operate(section("backups.md", "## Purge an epoch")...)
	s.run("n2", "umask 077; echo 'a passphrase for the share backup' > backup-passphrase")
	s.operate(section("backups.md", "## Share backups")...)
	s.stopNode("n2")
	s.operate(section("backups.md", "### Change it")...)
	s.restart("n2")
	s.awaitEpoch(2)
	s.run("n2", "mv passphrase offline") // as when it is bound to the TPM
	s.await("n2", "tae-node doctor --dir node > report; grep 'warn  passphrase' report")

	t.Log("a replaced node")
	s.stopNode("n4")
	s.run("n5", "cp ../n1/node/cluster.yaml ../n1/node/policy.yaml .; tae-node backup keygen -o backup.key > n5.recipient")
	s.operate(section("membership.md", "## Prepare a new node")...)
	s.restart("n5")
	s.everywhere("cp ../n5/n5.pub .")
	replacement := section("membership.md", "## Replace a lost node")
	s.begin(replacement[0])()
	for _, node := range replacement[1].machines {
		s.awaitProposal(node, 3)
	}
	s.operate(replacement[1])
	s.await("n5", "tae-node keyset list --dir node | grep -E ' n1,n2,n3,n5 +3 .* active'")
	s.operate(replacement[2:]...)
	s.run("shop", "tae-client decrypt order.tae | grep -x may")
}
