package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

// The commands of docs/recovery.md run as written, one loss after another.
func TestRecoveryGuide(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	s := newOperatedSite(t)
	section := func(heading string) []pageBlock { return pageBlocks(t, "recovery.md", heading) }
	s.addClient("rotator", "--grant orders=rotate")
	s.secondEpoch()
	s.destroyFirstEpoch()
	s.home("offsite")
	for i, node := range ordersNodes { // a copy that is taken while the node writes may not verify
		s.await(node, fmt.Sprintf(`rm -rf ../offsite/NAME; cp -R backups ../offsite/NAME
			tae-node backup verify ../offsite/NAME --identity ../op%d/NAME-backup.key`, i+1))
	}
	s.operate(section("## Fetch a backup")...)

	t.Log("a rehearsal")
	rehearsal := section("## Rehearse")
	readInDrill := func(reader string) {
		s.operate(rehearsal[1])
		s.run("op2", "cp -R ../op1/"+reader+" .")
		s.operate(rehearsal[2:4]...)
		s.await("op1", "tae-client --config "+reader+"/client.yaml decrypt ../shop/old.tae | grep -x april")
		s.operate(rehearsal[4:]...)
	}
	s.run("op1", "cp ../shop/order.tae .")
	s.operate(rehearsal[0])
	readInDrill("reader")

	t.Log("a separate cluster")
	s.substitute("drill", "separate") // the rehearsal is still running
	s.substitute("reader", "archivist")
	s.run("op1", "cp ../shop/old.tae order.tae")
	s.operate(section("### A separate cluster")...)
	readInDrill("archivist")

	t.Log("a recall")
	recall := section("## Recall a destroyed epoch")
	s.substitute("/var/restored", s.home("restored"))
	s.run("shop", "cp old.tae /var/restored; if tae-client decrypt old.tae; then exit 1; fi")
	s.operate(recall[0])
	s.run("shop", "tae-client decrypt old.tae | grep -x april")
	s.operate(recall[1:3]...)
	s.run("shop", "tae-client decrypt /var/restored/old.tae | grep -x april")
	s.everywhere("if tae-node doctor --dir node | grep -E 'keyset (resume|recall)'; then exit 1; fi")

	t.Log("lost shares")
	repair := section("## Repair lost shares")
	s.stopNode("n3")
	s.run("n3", "rm node/keysets/*")
	s.restart("n3")
	finish := s.begin(repair[0])
	for _, node := range repair[1].machines {
		s.await(node, "tae-node keyset list --pending --dir node | grep repair")
	}
	s.operate(repair[1:]...)
	finish()
	s.awaitEpoch(2)

	t.Log("a dead disk")
	oneNode := section("## One node is lost")
	loseDisk := func(node string) {
		s.stopNode(node)
		s.run(node, "rm -r node backups passphrase")
	}
	restore := func(operator, node string) {
		for _, block := range oneNode[:2] {
			block.machines = []string{operator}
			s.operate(block)
		}
		s.restart(node)
	}
	loseDisk("n1")
	diagnosis := section("## Find the fault")[0]
	diagnosis.text = strings.TrimSpace(diagnosis.text) + " || test $? = 4"
	s.await("n2", "tae-node doctor --dir node | grep 'restore it'")
	s.operate(diagnosis)
	restore("op1", "n1")
	s.awaitEpoch(2)
	s.await("n1", oneNode[2].text) // until it has heard from all peers
	s.operate(oneNode[2:]...)
	loseDisk("n3")
	loseDisk("n4")
	s.run("shop", "tae-client decrypt order.tae | grep -x may")

	t.Log("all disks")
	loseDisk("n1")
	loseDisk("n2")
	restore("op1", "n1")
	restore("op2", "n2")
	s.operate(section("## All nodes are lost")...)
	s.run("shop", "tae-client decrypt order.tae | grep -x may; if echo june | tae-client encrypt -o new.tae; then exit 1; fi")
	restore("op3", "n3")
	s.await("shop", "echo june | tae-client encrypt -o new.tae")
}
