//go:build system

package operations

import (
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
	t.Parallel()
	s := newOperatedSite(t, absent)
	section := func(heading string) []e2e.PageBlock { return s.Blocks("recovery.md", heading) }
	steps := func(heading string) func(command string) e2e.PageBlock {
		return func(command string) e2e.PageBlock { return e2e.BlockWith(t, section(heading), command) }
	}
	s.addClient("rotator", "orders: {rotate: true}")
	s.secondEpoch()
	s.destroyFirstEpoch()
	s.shipAndFetch(s.Members()...)

	t.Log("a rehearsal")
	rehearsal := steps("## Rehearse")
	readInDrill := func(reader string) {
		s.operate(rehearsal("tae-client init"))
		s.Shell("op2", "cp -R ../op1/"+reader+" .")
		s.operate(rehearsal("client add"), rehearsal("tae-node run"))
		s.Await("op1", "tae-client --config "+reader+"/client.yaml decrypt ../shop/old.tae | grep -x april")
		s.operate(rehearsal("order.tae"))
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
	s.operate(recall("--epoch 1 |"))
	s.Shell("shop", "tae-client decrypt old.tae | grep -x april")
	s.operate(recall("rotate /var/restored"), recall("keyset recall orders --cancel"), recall("keyset resume orders"))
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
	s.loseDisks("n1")
	diagnosis := e2e.BlockWith(t, section("## Find the fault"), "tae-node doctor")
	diagnosis.Text = strings.TrimSpace(diagnosis.Text) + " || test $? = 4"
	s.Await("n2", "tae-node doctor --dir node | grep 'restore it'")
	s.operate(diagnosis)
	s.restoreNode("n1", "", "", 0)
	s.loseDisks(s.Members()[2:]...)
	s.Shell("shop", "tae-client decrypt order.tae | grep -x may")

	t.Log("all disks")
	s.loseDisks("n1", "n2")
	s.restoreNode("n1", "", "--wait 2s", 20)
	s.restoreNode("n2", "", "--wait 2s", 20)
	allNodes := steps("## All nodes are lost")
	s.operate(allNodes("keyset list"), allNodes("keyset serve"))
	s.Shell("n1", `sed "s/^serial: .*/serial: $(date +%s)/" access.yaml > ../n2/access.yaml; cp ../n2/access.yaml .`)
	s.operate(allNodes("access approve"))
	s.Shell("shop", "tae-client decrypt order.tae | grep -x may")
	if absent == "" { // under tae3, two nodes encrypt too
		s.Shell("shop", "if echo june | tae-client encrypt -o new.tae; then exit 1; fi")
	}
	s.restoreNode("n3", "", "--no-start", 0)
	s.Await("shop", "echo june | tae-client encrypt -o new.tae")
}
