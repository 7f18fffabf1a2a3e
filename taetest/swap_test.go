package taetest

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/netsim"
)

// The operator of n2 has ordered n5 for n4, proposed by n1. The adversary wins if n2 joins
// any other change. The control is an operator who approves by keyset and proposer alone.
func TestGameSwapApprovesOnlyTheOrder(t *testing.T) {
	t.Parallel()
	for name, move := range map[string]struct {
		from, threshold int
		members         []int
		ordered         bool
	}{
		"as ordered":       {1, 3, []int{1, 2, 3, 5}, true},
		"lower threshold":  {1, 2, []int{1, 2, 3, 5}, false},
		"another newcomer": {1, 3, []int{1, 2, 3, 6}, false},
		"one more member":  {1, 3, []int{1, 2, 3, 5, 6}, false},
		"another leaver":   {1, 3, []int{1, 2, 5, 4}, false},
		"another proposer": {3, 3, []int{1, 2, 3, 5}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := NewCluster(t, 6, 3, WithTAE3(), WithMembers(1, 2, 3, 4))
				keys, swapper := c.config.MemberKeys(), node.ControlOf(c.Node(2)).Swapper
				order := admin.SwapOrder{Swap: admin.Swap{Old: keys[3], New: keys[4], Proposer: keys[0]}, LeaversGone: true}
				_, err := c.Node(move.from).Reshare("default", node.NewSharing{Members: names(move.members), Threshold: move.threshold, LeaversGone: true})
				if err := errors.Join(err, swapper.Begin(order)); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
				if _, err := swapper.Advance(t.Context(), c.Network.Dial(netsim.Caller{Key: keys[1], Node: 2}), order); err != nil {
					t.Fatal(err)
				}
				if joined := files(t, c, 2) == 2; joined != move.ordered {
					t.Fatalf("joined: %v", joined)
				}
				if _, err := c.Node(2).AcceptFrom(fmt.Sprint("n", move.from), "default", true); files(t, c, 2) != 2 {
					t.Errorf("the adversary does not win against the control: %v", err)
				}
			})
		})
	}
}

// A proposer sends another proposal between the operator's review and the approval. The
// control approves by name.
func TestGameApprovalCoversWhatWasShown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := NewCluster(t, 3, 2, WithTAE3())
		base := c.certificateAt(t, 1, "default")
		c.sendProposal(t, 3, nextTerms(base, 3), base, 1)
		shown := c.Node(1).List()[1]
		c.sendProposal(t, 3, nextTerms(base, 4), base, 1)
		for _, digest := range []string{shown.Proposal, ""} { // the second stands for a repair
			if k, err := node.ControlOf(c.Node(1)).Keysets.Approve(admin.Approval{Keyset: "default", From: "n3", Proposal: digest}); err == nil {
				t.Fatalf("approved attempt %d, but attempt %d was shown", k.Attempt, shown.Attempt)
			}
		}
		if k, err := c.Node(1).AcceptFrom("n3", "default", false); k.Attempt != 4 {
			t.Errorf("the adversary does not win against the control: %v", err)
		}
	})
}
