package operations

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/testtier"
)

// The commands of docs/recovery.md run as written, one loss after another.
func TestRecoveryGuide(t *testing.T) { followRecoveryGuide(t, "") }

func TestRecoveryGuideOnThreeNodes(t *testing.T) {
	testtier.Costly(t)
	followRecoveryGuide(t, "n4")
}

func followRecoveryGuide(t *testing.T, absent string) {
	testtier.Long(t)
	t.Parallel()
	s := newOperatedSite(t, absent)
	section := func(heading string) []e2e.PageBlock { return s.Blocks("recovery.md", heading) }
	s.addClient("rotator", "orders: {rotate: true}")
	s.secondEpoch()
	s.destroyFirstEpoch()
	s.Home("offsite")
	for i, node := range s.Members() { // a copy that is taken while the node writes may not verify
		s.Await(node, fmt.Sprintf(`rm -rf ../offsite/NAME; cp -R backups ../offsite/NAME
			tae-node backup verify ../offsite/NAME --identity ../op%d/NAME-backup.key`, i+1))
	}
	s.operate(section("## Fetch a backup")...)

	t.Log("a rehearsal")
	rehearsal := section("## Rehearse")
	readInDrill := func(reader string) {
		s.operate(rehearsal[1])
		s.Shell("op2", "cp -R ../op1/"+reader+" .")
		s.operate(rehearsal[2:4]...)
		s.Await("op1", "tae-client --config "+reader+"/client.yaml decrypt ../shop/old.tae | grep -x april")
		s.operate(rehearsal[4:]...)
	}
	s.Shell("op1", "cp ../shop/order.tae .")
	s.operate(rehearsal[0])
	readInDrill("reader")

	t.Log("a separate cluster")
	s.substitute("drill", "separate") // the rehearsal is still running
	s.substitute("reader", "archivist")
	s.Shell("op1", "cp ../shop/old.tae order.tae")
	s.operate(section("### A separate cluster")...)
	readInDrill("archivist")

	t.Log("a recall")
	recall := section("## Recall a destroyed epoch")
	s.substitute("/var/restored", s.Home("restored"))
	s.Shell("shop", "cp old.tae /var/restored; if tae-client decrypt old.tae; then exit 1; fi")
	s.operate(recall[0])
	s.Shell("shop", "tae-client decrypt old.tae | grep -x april")
	s.operate(recall[1:3]...)
	s.Shell("shop", "tae-client decrypt /var/restored/old.tae | grep -x april")
	s.everywhere("if tae-node doctor --dir node | grep -E 'keyset (resume|recall)'; then exit 1; fi")

	t.Log("lost shares")
	repair := section("## Repair lost shares")
	s.StopNode("n3")
	s.Shell("n3", "rm node/keysets/*")
	s.restart("n3")
	finish := s.begin(repair[0])
	for _, node := range repair[1].Machines {
		s.Await(node, "tae-node keyset list --pending --dir node | grep repair")
	}
	s.operate(repair[1:]...)
	finish()
	s.AwaitEpoch(2)

	t.Log("a dead disk")
	oneNode := section("## One node is lost")
	loseDisk := func(node string) {
		s.StopNode(node)
		s.Shell(node, "rm -r node backups passphrase")
	}
	restore := func(operator, node string) {
		for _, block := range oneNode[:2] {
			block.Machines = []string{operator}
			s.operate(block)
		}
		s.restart(node)
	}
	loseDisk("n1")
	diagnosis := section("## Find the fault")[0]
	diagnosis.Text = strings.TrimSpace(diagnosis.Text) + " || test $? = 4"
	s.Await("n2", "tae-node doctor --dir node | grep 'restore it'")
	s.operate(diagnosis)
	restore("op1", "n1")
	s.AwaitEpoch(2)
	s.Await("n1", oneNode[2].Text) // until it has heard from all peers
	s.operate(oneNode[2:]...)
	for _, node := range s.Members()[2:] {
		loseDisk(node)
	}
	s.Shell("shop", "tae-client decrypt order.tae | grep -x may")

	t.Log("all disks")
	loseDisk("n1")
	loseDisk("n2")
	restore("op1", "n1")
	restore("op2", "n2")
	allNodes := section("## All nodes are lost")
	s.operate(allNodes[:2]...)
	s.Shell("n1", `sed "s/^serial: .*/serial: $(date +%s)/" access.yaml > ../n2/access.yaml; cp ../n2/access.yaml .`)
	s.operate(allNodes[2:]...)
	s.Shell("shop", "tae-client decrypt order.tae | grep -x may")
	if absent == "" { // under tae3, two nodes encrypt too
		s.Shell("shop", "if echo june | tae-client encrypt -o new.tae; then exit 1; fi")
	}
	restore("op3", "n3")
	s.Await("shop", "echo june | tae-client encrypt -o new.tae")
}
