package taetest

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/keysets"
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

// n4 and n5 of a 3 of 5 keyset are lost.
func TestSwapOfTwoLostNodes(t *testing.T) {
	t.Parallel()
	for suite, options := range map[string][]Option{"tae1": nil, "tae3": {WithTAE3()}} {
		t.Run(suite, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := NewCluster(t, 7, 3, append(options, WithMembers(1, 2, 3, 4, 5))...)
				c.Stop(4)
				c.Stop(5)
				keys := c.config.MemberKeys()
				order := admin.SwapOrder{Swap: admin.Swap{Old: keys[3], New: keys[5], Proposer: keys[0]}, LeaversGone: true}
				swapper := func(i int) *keysets.Swapper { return node.ControlOf(c.Node(i)).Swapper }
				advance := func(i int) string {
					waiting, err := swapper(i).Advance(t.Context(), c.Network.Dial(netsim.Caller{Key: keys[i-1], Node: i}), order)
					if err != nil {
						t.Fatal(err)
					}
					return strings.Join(waiting, "\n")
				}
				if err := swapper(1).Begin(order); err != nil {
					t.Fatal(err)
				}
				want := map[string]string{"tae1": "needs n5; tae1 .* restored from its backup", "tae3": "`n5 NEW.pub`.*keyset reshare"}[suite]
				if got := advance(1); !regexp.MustCompile(want).MatchString(got) {
					t.Errorf("one pair: %s", got)
				}

				order.More = []admin.Pair{{Old: keys[4], New: keys[6]}}
				if suite == "tae1" {
					if err := swapper(1).Begin(order); !strings.Contains(fmt.Sprint(err), "restored from its backup") {
						t.Errorf("two pairs: %v", err)
					}
					return
				}
				live := []int{1, 2, 3, 6, 7}
				for _, i := range live {
					if err := swapper(i).Begin(order); err != nil {
						t.Fatal(err)
					}
				}
				for round, waiting := 0, "begin"; waiting != ""; round++ {
					if round == 100 {
						t.Fatal(waiting)
					}
					waiting = ""
					for _, i := range live {
						waiting += advance(i)
					}
					time.Sleep(200 * time.Millisecond)
				}
				if got := c.certificateAt(t, 7, "default"); got.T != 3 || !slices.Equal(got.Members, slices.Concat(keys[:3], keys[5:])) {
					t.Errorf("%d of %x", got.T, got.Members)
				}
			})
		})
	}
}

func TestSecondReplacementNeedsConfirmation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := NewCluster(t, 5, 2, WithMembers(1, 2, 3))
		c.Stop(3)
		c.replace(t, 1, 3, 4, 2, 4)
		c.serves(t, 1, 2, 1, 2, 4)
		for _, i := range []int{1, 2} {
			c.acceptReplacement(t, i, 4) // the epoch that the new node proposes
		}
		c.serves(t, 2, 2, 1, 2, 4)
		manager, who := node.ControlOf(c.Node(1)).Keysets, admin.Newcomer{Old: "n2", New: "n5"}
		if _, err := manager.ReplaceMember("default", who); !errors.Is(err, admin.ErrUsage) || !strings.Contains(err.Error(), "--accept-exposure") {
			t.Fatalf("unconfirmed: %v", err)
		}
		who.AcceptExposure = true
		if _, err := manager.ReplaceMember("default", who); err != nil {
			t.Error(err)
		}
	})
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
