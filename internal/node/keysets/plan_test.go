package keysets_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/keysets"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// planners are the nodes of a cluster without auto_accept.
type planners struct {
	*testing.T
	*taetest.Cluster
}

func newPlanners(t *testing.T, nodes int) planners {
	return planners{t, taetest.NewCluster(t, nodes, 2, taetest.WithoutKeyset(), taetest.WithManualAccept())}
}

func (p planners) manager(i int) *keysets.Manager { return node.ControlOf(p.Node(i)).Keysets }

// settle checks an operator's command, and lets the nodes exchange what follows from it.
func (p planners) settle(_ admin.KeysetInfo, err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
	time.Sleep(5 * time.Second)
}

func (p planners) wantStep(i int, k admin.NewKeyset, want admin.Step) admin.Plan {
	p.Helper()
	plan, err := p.manager(i).Plan(k)
	if err != nil || plan.Step != want {
		p.Fatalf("n%d: got step %q and error %v, want %q", i, plan.Step, err, want)
	}
	return plan
}

func (p planners) wantConflict(i int, k admin.NewKeyset, want string) {
	p.Helper()
	plan, err := p.manager(i).Plan(k)
	if !errors.Is(err, admin.ErrNameTaken) || !strings.Contains(err.Error(), want) {
		p.Errorf("n%d: got step %q and error %v, want %q", i, plan.Step, err, want)
	}
}

func approvalOf(plan admin.Plan) admin.Approval {
	return admin.Approval{Keyset: plan.Keyset.Name, From: plan.Keyset.Proposer, Proposal: plan.Keyset.Proposal}
}

// create follows the plans of the members n1 to n3.
func (p planners) create(k admin.NewKeyset) {
	p.Helper()
	p.wantStep(2, k, admin.StepAwaitProposal)
	p.wantStep(1, k, admin.StepPropose)
	p.settle(p.manager(1).Create(k))
	p.wantStep(1, k, admin.StepAwaitMembers)
	for i := 2; i <= 3; i++ {
		p.settle(p.manager(i).Approve(approvalOf(p.wantStep(i, k, admin.StepApprove))))
	}
	for i := 1; i <= 3; i++ {
		p.wantStep(i, k, admin.StepNone)
	}
}

func orders() admin.NewKeyset {
	return admin.NewKeyset{Name: "orders", Suite: protocol.SuiteTAE1, Threshold: 2, Members: []string{"n3", "n1", "n2"}, Modes: []string{"sealed", "layered"}, Layers: 8}
}

func TestPlanComparesEveryTerm(t *testing.T) {
	others := map[string]func(*admin.NewKeyset){
		"threshold: found 2, wanted 3":               func(k *admin.NewKeyset) { k.Threshold = 3 },
		"members: found n1,n2,n3, wanted n1,n2,n4":   func(k *admin.NewKeyset) { k.Members = []string{"n1", "n2", "n4"} },
		"members: found n1,n2,n3, wanted n1,n2,n3,n": func(k *admin.NewKeyset) { k.Members = nil },
		"suite: found tae1, wanted tae3":             func(k *admin.NewKeyset) { k.Suite, k.Modes = protocol.SuiteTAE3, []string{"sealed"} },
		"modes: found [sealed layered], wanted":      func(k *admin.NewKeyset) { k.Modes = []string{"layered"} },
		"layers: found 8, wanted 9":                  func(k *admin.NewKeyset) { k.Layers = 9 },
		"max-batch: found 1024, wanted 5":            func(k *admin.NewKeyset) { k.MaxBatch = 5 },
	}
	synctest.Test(t, func(t *testing.T) {
		p := newPlanners(t, 4)
		compareAll := func() {
			for difference, change := range others {
				k := orders()
				change(&k)
				p.wantConflict(1, k, difference)
				p.wantConflict(2, k, difference)
			}
		}
		p.settle(p.manager(1).Create(orders()))
		compareAll() // a running attempt on n1, and a proposal on n2
		for i := 1; i <= 3; i++ {
			p.settle(p.manager(i).Abort("orders"))
		}
		p.create(orders())
		compareAll()

		reordered := orders()
		reordered.Members = []string{"n1", "n2", "n3"}
		p.wantStep(3, reordered, admin.StepNone)
		if _, err := p.manager(4).Plan(orders()); !errors.Is(err, admin.ErrUsage) {
			t.Errorf("got %v on a node that is no member, want a usage error", err)
		}
	})
}

// A reshare leads to the very terms that an operator's script states. The control approves by name.
func TestGamePlanApprovesOnlyCreation(t *testing.T) {
	testtier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		p := newPlanners(t, 4)
		k := admin.NewKeyset{Name: "orders", Suite: protocol.SuiteTAE3, Threshold: 3, Members: []string{"n1", "n2", "n3"}, Modes: []string{"sealed"}}
		p.create(k)
		script := k
		script.Threshold = 2
		script.Members = []string{"n1", "n2", "n3", "n4"}
		p.settle(p.manager(1).Reshare("orders", admin.NewSharing{Members: script.Members, Threshold: script.Threshold}))

		p.wantStep(2, k, admin.StepNone)
		p.wantConflict(2, script, "threshold: found 3, wanted 2")
		p.wantConflict(4, script, "found a change to an existing keyset, wanted a new keyset")
		for i := 2; i <= 4; i++ {
			info, err := p.manager(i).AcceptFrom("n1", "orders", false)
			p.settle(info, err)
			if want := "NEW MEMBERS OR THRESHOLD, 2 of n1,n2,n3,n4, proposed by n1"; info.Approved != want {
				t.Errorf("the control approved %q, want %q", info.Approved, want)
			}
		}
		p.wantStep(2, script, admin.StepNone)
		p.wantConflict(2, k, "threshold: found 2, wanted 3")
	})
}

func TestPlanRefusesRivalProposals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlanners(t, 3)
		p.Stop(2)
		p.settle(p.manager(1).Create(orders()))
		p.Stop(1)
		p.Start(2)
		p.settle(p.manager(2).Create(orders()))
		p.wantConflict(3, orders(), "several keysets named orders are proposed")
	})
}
