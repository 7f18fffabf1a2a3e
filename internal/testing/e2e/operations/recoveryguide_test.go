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
	steps := func(heading string) func(command string) e2e.PageBlock {
		return func(command string) e2e.PageBlock { return e2e.BlockWith(t, section(heading), command) }
	}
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
	rehearsal := steps("## Rehearse")
	readInDrill := func(reader string) {
		s.operate(rehearsal("tae-client init"))
		s.Shell("op2", "cp -R ../op1/"+reader+" .")
		s.operate(rehearsal("client add"), rehearsal("tae-node run"))
		s.Await("op1", "tae-client --config "+reader+"/client.yaml decrypt ../shop/old.tae | grep -x april")
		s.operate(rehearsal("decrypt order.tae"))
	}
	s.Shell("op1", "cp ../shop/order.tae .")
	s.operate(rehearsal("backup restore"))
	readInDrill("reader")

	t.Log("a separate cluster")
	s.substitute("drill", "separate") // the rehearsal is still running
	s.substitute("reader", "archivist")
	s.Shell("op1", "cp ../shop/old.tae order.tae")
	s.operate(section("### A separate cluster")...)
	readInDrill("archivist")

	t.Log("a recall")
	recall := steps("## Recall a destroyed epoch")
	s.substitute("/var/restored", s.Home("restored"))
	s.Shell("shop", "cp old.tae /var/restored; if tae-client decrypt old.tae; then exit 1; fi")
	s.operate(recall("backup open"))
	s.Shell("shop", "tae-client decrypt old.tae | grep -x april")
	s.operate(recall("rotate /var/restored"), recall("keyset recall orders --cancel"))
	s.Shell("shop", "tae-client decrypt /var/restored/old.tae | grep -x april")
	s.everywhere("if tae-node doctor --dir node | grep -E 'keyset (resume|recall)'; then exit 1; fi")

	t.Log("lost shares")
	repair := steps("## Repair lost shares")
	s.StopNode("n3")
	s.Shell("n3", "rm node/keysets/*")
	s.restart("n3")
	finish := s.begin(repair("keyset repair"))
	for _, node := range repair("keyset accept").Machines {
		s.Await(node, "tae-node keyset list --pending --dir node | grep repair")
	}
	s.operate(repair("keyset accept"))
	finish()
	s.AwaitEpoch(2)

	t.Log("a dead disk")
	oneNode := steps("## One node is lost")
	loseDisk := func(node string) {
		s.StopNode(node)
		s.Shell(node, "rm -r node backups passphrase")
	}
	restore := func(operator, node string) {
		for _, block := range []e2e.PageBlock{oneNode("backup restore"), oneNode("tar -C root")} {
			block.Machines = []string{operator}
			s.operate(block)
		}
		s.restart(node)
	}
	loseDisk("n1")
	diagnosis := e2e.BlockWith(t, section("## Find the fault"), "tae-node doctor")
	diagnosis.Text = strings.TrimSpace(diagnosis.Text) + " || test $? = 4"
	s.Await("n2", "tae-node doctor --dir node | grep 'restore it'")
	s.operate(diagnosis)
	restore("op1", "n1")
	s.AwaitEpoch(2)
	s.Await("n1", oneNode("tae-node doctor").Text) // until it has heard from all peers
	s.operate(oneNode("tae-node doctor"), oneNode("keyset acknowledge"))
	for _, node := range s.Members()[2:] {
		loseDisk(node)
	}
	s.Shell("shop", "tae-client decrypt order.tae | grep -x may")

	t.Log("all disks")
	loseDisk("n1")
	loseDisk("n2")
	restore("op1", "n1")
	restore("op2", "n2")
	allNodes := steps("## All nodes are lost")
	s.operate(allNodes("keyset list"), allNodes("keyset serve"))
	s.Shell("n1", `sed "s/^serial: .*/serial: $(date +%s)/" access.yaml > ../n2/access.yaml; cp ../n2/access.yaml .`)
	s.operate(allNodes("access approve"))
	s.Shell("shop", "tae-client decrypt order.tae | grep -x may")
	if absent == "" { // under tae3, two nodes encrypt too
		s.Shell("shop", "if echo june | tae-client encrypt -o new.tae; then exit 1; fi")
	}
	restore("op3", "n3")
	s.Await("shop", "echo june | tae-client encrypt -o new.tae")
}
