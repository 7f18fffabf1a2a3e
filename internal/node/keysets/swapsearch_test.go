package keysets_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/base/pace"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/taetest"
)

// reportsDependence reports whether the count in n1's response about these nodes is above 0.
func reportsDependence(c *scenarios.Cluster, nodes ...int) bool {
	var request []byte
	for _, i := range nodes {
		request = append(request, c.Config.Members[i-1].Key[:]...)
	}
	return !slices.Equal(node.ControlOf(c.Node(1)).Swapper.AnswerDependence(2, request), peer.Dependence{}.Answer())
}

// In each case, a single keyset among many needs n4.
func TestDependenceIsNeverWronglyZero(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMany(t, 5)
		expect := func(situation string, want bool, nodes ...int) {
			t.Helper()
			time.Sleep(10 * time.Second)
			for range 20 { // the keysets are searched in any order
				if got := reportsDependence(c, nodes...); got != want {
					t.Fatalf("%s: dependence on %v is %v, want %v", situation, nodes, got, want)
				}
			}
		}
		expect("no keyset", false, 5, 4)
		_, err := c.Node(1).ReplaceMember(tenant(7), node.Newcomer{Old: "n3", New: "n4"})
		must(t, err)
		expect("an unfinished attempt", true, 5, 4)
		for _, i := range []int{2, 4} {
			_, err := c.Node(i).AcceptFrom("n1", tenant(7), false)
			must(t, err)
		}
		must(t, c.AwaitEpoch(1, tenant(7), 2, time.Minute))
		expect("a keyset at rest", true, 5, 4)
		expect("no keyset", false, 5)
		c.Lose(t, 1)
		expect("lost files", true, 4)
	})
}

// A view of a keyset allocates, so the allocations count the keysets that a step looks at.
func TestStepOfAReplacementLeavesIdleKeysetsAlone(t *testing.T) {
	scenarios.SkipIfShort(t)
	const fewer, further = pace.Few + 1, 11 // both sizes have the smallest window
	if small, large := allocationsOfAStep(t, fewer), allocationsOfAStep(t, fewer+further); large >= small+further {
		t.Errorf("%v allocations for a step, and %v with %d further keysets", small, large, further)
	}
}

// allocationsOfAStep counts those of a proposer whose window is full, and of the nodes that it asks.
func allocationsOfAStep(t *testing.T, keysets int) (count float64) {
	synctest.Test(t, func(t *testing.T) {
		c := lagging{Cluster: scenarios.NewCluster(t, 4, 2, taetest.WithoutKeyset(), taetest.WithMembers(1, 2, 3), taetest.WithMinThreshold(2)), t: t}
		for i := range keysets {
			c.Create(tenant(i))
		}
		time.Sleep(10 * time.Second)
		c.advance(1, 2, 4)
		c.advance(2, 4, 1)
		keys := c.Config.MemberKeys()
		order := admin.SwapOrder{Swap: admin.Swap{Old: keys[2], New: keys[3], Proposer: keys[0]}, LeaversGone: true}
		swapper, transport := node.ControlOf(c.Node(1)).Swapper, c.Network.Dial(netsim.Caller{Key: keys[0], Node: 1})
		synctest.Wait()
		count = testing.AllocsPerRun(20, func() {
			if waiting, err := swapper.Advance(t.Context(), transport, order); err != nil || !slices.Contains(waiting, "n2 has not finished") {
				t.Fatalf("waiting for %q: %v", waiting, err)
			}
		})
	})
	return count
}
