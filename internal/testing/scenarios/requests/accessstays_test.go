//go:build system

package requests

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/cli/operator"
	"github.com/tae/tae/internal/node/access"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/internal/testing/clusterstate"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// skip is approve with --skip.
func (c accessCluster) skip(file string, nodes ...int) {
	c.t.Helper()
	for _, i := range nodes {
		if _, err := c.keeper(i).Approve(c.t.Context(), c.dial(i), admin.AccessApproval{File: file, Base: c.keeper(i).InForce().File, Skip: true}); err != nil {
			c.t.Fatalf("n%d: %v", i, err)
		}
	}
	time.Sleep(time.Second)
}

func (c accessCluster) status(i int) *admin.AccessStatus {
	return new(c.keeper(i).Status(c.t.Context(), c.dial(i)))
}

// n1 has abandoned an approval that skips. n4 wins if it completes that after the operators have seen a
// revocation as complete. In the control, they look only at the versions in force.
func TestGameAbandonedSkipUndoesRevocation(t *testing.T) {
	game(t, func(t *testing.T, control bool) bool {
		c := newAccessCluster(t, 4, 2)
		c.approve(c.file(1, "app", "thief"), 1, 2)
		abandoned := c.file(9, "app", "thief")
		c.skip(abandoned, 1)
		if err := c.tryApprove(1, c.file(2, "app")); err == nil || !strings.Contains(err.Error(), "the serial 9") {
			t.Errorf("got %v, want a refusal to hide the waiting approval", err)
		}
		c.approve(c.file(2, "app"), 2, 3)
		c.wantSerial(2, 1, 2, 3, 4)
		if err := operator.ExpectAccess(c.status(2), c.keeper(2).InForce().Version); err != nil && !control {
			c.skip(c.file(9, "app"), 1, 2)
			if err := operator.ExpectAccess(c.status(2), c.keeper(2).InForce().Version); err != nil {
				t.Error(err)
			}
		}
		c.corrupt(4).claim(c.sign(9, abandoned, 1, 4), abandoned)
		time.Sleep(settled)
		return c.admits(2, "thief")
	})
}

// n1 and n2 are restored from old backups, and revoke the thief, who wins if the return of the others
// undoes that. In the control, the operators give their file the next serial.
func TestGameReturningNodeUndoesRevocation(t *testing.T) {
	game(t, func(t *testing.T, control bool) bool {
		c := newAccessCluster(t, 4, 2)
		first, second := c.Disk(1).Copy(), c.Disk(2).Copy()
		c.approve(c.file(1, "app", "thief"), 1, 2)
		c.approve(c.file(2, "app", "thief"), 1, 2)
		for i := 1; i <= 4; i++ {
			c.Stop(i)
		}
		c.ReplaceDisk(1, first)
		c.ReplaceDisk(2, second)
		for i := 1; i <= 2; i++ {
			c.Start(i)
			if _, err := c.Node(i).Serve("default"); err != nil {
				t.Fatal(err)
			}
		}
		if control {
			c.approve(c.file(1, "app"), 1, 2)
		} else {
			c.skip(c.file(uint64(time.Now().Unix()), "app"), 1, 2)
		}
		if c.admits(1, "thief") || !c.admits(1, "app") {
			t.Error("the revocation is not in force")
		}
		c.Start(3)
		c.Start(4)
		time.Sleep(settled)
		return c.admits(1, "thief") || c.admits(3, "thief")
	})
}

// creators returns an access file whose clients may create keysets.
func (c accessCluster) creators(serial uint64, clients ...string) string {
	return strings.ReplaceAll(c.file(serial, clients...), "encrypt: true", "create: true, encrypt: true")
}

func (c accessCluster) signUp(client, keyset string) error {
	k, err := c.Client(client).CreateKeyset(c.t.Context(), keyset)
	if err == nil {
		_, err = k.Encrypt(c.t.Context(), []byte("first"), nil)
	}
	return err
}

func TestFirstSignUps(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newAccessCluster(t, 4, 2, taetest.WithoutKeyset(), taetest.WithFullChecks(), taetest.WithCreate("app", "tenant-*", 20))
		c.Network.SetFaults(netsim.Faults{Latency: 5 * time.Millisecond, Jitter: 20 * time.Millisecond})
		c.approve(c.creators(1, "app"), 1, 2)
		if c.admits(1, "app") {
			t.Error("an unconfirmed node answers a request to decrypt")
		}
		const count = 8
		results := make(chan error)
		for i := range count { // some arrive while the nodes have their first keyset, and await confirmation
			go func() {
				time.Sleep(time.Duration(i) * 70 * time.Millisecond)
				results <- c.signUp("app", fmt.Sprint("tenant-", i))
			}()
		}
		for range count {
			if err := <-results; err != nil {
				t.Error(err)
			}
		}
	})
}

// n4 was restored, and is far from the other nodes. A sign-up waits for its confirmation, but not for long.
func TestSignUpAwaitsConfirmation(t *testing.T) {
	t.Parallel()
	for distance, succeeds := range map[time.Duration]bool{200 * time.Millisecond: true, time.Minute: false} {
		synctest.Test(t, func(t *testing.T) {
			c := newAccessCluster(t, 4, 2, taetest.WithCreate("app", "tenant-*", 20))
			c.approve(c.creators(1, "app"), 1, 2)
			c.Stop(4)
			c.ReplaceDisk(4, c.Disk(4).Copy())
			c.Network.SetDistance(func(from netsim.Caller, _ int) time.Duration {
				if from.Node == 4 {
					return distance
				}
				return 0
			})
			if err := c.TryStart(4); err != nil {
				t.Fatal(err)
			}
			if c.keeper(4).Hold() == nil {
				t.Fatal("n4 is confirmed already")
			}
			began := time.Now()
			err := c.signUp("app", "tenant-1")
			if took := time.Since(began); (err == nil) != succeeds || err != nil && took > 4*time.Second {
				t.Errorf("at a distance of %v: got %v after %v", distance, err, took)
			}
		})
	}
}

// n5 has no keyset, and n4 shows it a version that still lists the thief, who wins if it creates a
// keyset. In the control, the other nodes have no revocation either.
func TestGameUnconfirmedNodeLetsRevokedClientCreate(t *testing.T) {
	game(t, func(t *testing.T, control bool) bool {
		c := newAccessCluster(t, 5, 2, taetest.WithMembers(1, 2, 3, 4), taetest.WithCreate("thief", "tenant-*", 5))
		c.approve(c.creators(1, "app", "thief"), 1, 2)
		if !control {
			c.approve(c.creators(2, "app"), 1, 2)
		}
		forged := c.creators(99, "thief")
		c.corrupt(4).claim(c.sign(99, forged, 4, 5), forged)
		time.Sleep(settled)
		c.wantSerial(99, 5)
		return c.signUp("thief", "tenant-1") == nil
	})
}

// newClusterWithAddedNode returns five nodes, of which n5 is a member of only the second keyset.
func newClusterWithAddedNode(t *testing.T) accessCluster {
	var state *clusterstate.State
	c := newAccessCluster(t, 5, 2, taetest.WithMembers(1, 2, 3, 4), scenarios.WithState(func(s *clusterstate.State) { state = s }))
	c.approve(c.file(1, "app"), 1, 2)
	state.Members = nil
	c.Create("second")
	time.Sleep(settled)
	return c
}

// n4 wins if it completes the approval of n5, which then has a version that no other node takes. In the
// control, n5 gets no certificate of the keyset that it lacks.
func TestGameAddedNodeApprovesForItself(t *testing.T) {
	game(t, func(t *testing.T, control bool) bool {
		c := newClusterWithAddedNode(t)
		for i := 1; i <= 3 && control; i++ {
			n := c.Node(i)
			c.Network.AddNode(i, c.Config.Members[i-1].Key, func(ctx context.Context, from netsim.Caller, req []byte) []byte {
				if protocol.RequestOp(req) == peer.OpCertificate {
					return peer.Refusal(protocol.CodeNotServing, "withheld")
				}
				return n.Handle(ctx, protocol.Caller{Key: from.Key, Node: from.Node}, req)
			})
		}
		file := c.file(2, "app", "thief")
		if err := c.tryApprove(5, file); errors.Is(err, admin.ErrNotCounted) == control {
			t.Errorf("got %v from the approval", err)
		}
		c.corrupt(4).claim(c.sign(2, file, 4), file)
		time.Sleep(settled)
		c.wantSerial(1, 1, 2, 3)
		return c.keeper(5).InForce().Serial == 2
	})
}

// n1 is restored from before the second keyset, and the others win if that keeps it from signing. In the
// control, it is no member of that keyset.
func TestGameRestoredNodeIsSilenced(t *testing.T) {
	game(t, func(t *testing.T, control bool) bool {
		var state *clusterstate.State
		c := newAccessCluster(t, 4, 2, scenarios.WithState(func(s *clusterstate.State) { state = s }))
		c.approve(c.file(1, "app"), 1, 2)
		backup := c.Disk(1).Copy()
		if control {
			state.Members = []int{2, 3, 4}
			if _, err := c.Node(2).Create(scenarios.NewKeyset("second", 2, 3, 4)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			state.Accept(3, "second", 1)
			state.Accept(4, "second", 1)
		} else {
			c.Create("second")
		}
		time.Sleep(settled)
		c.Stop(1)
		c.ReplaceDisk(1, backup)
		c.Start(1)
		time.Sleep(settled)
		if got := c.status(1).Keysets; got != 1 {
			t.Fatalf("n1 has %d keysets, want 1", got)
		}
		return c.tryApprove(1, c.file(2, "app")) != nil
	})
}

// The first version has the approval of a node that gets no share, so it stays provisional on all members.
func TestProvisionalMembersTakeNextVersion(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newAccessCluster(t, 5, 2, taetest.WithoutKeyset(), taetest.WithMembers(1, 2, 3, 4))
		c.approve(c.file(1, "app", "thief"), 1, 5)
		c.Create("default")
		for i := 1; i <= 4; i++ {
			if _, err := c.Node(i).Serve("default"); err != nil {
				t.Fatal(err)
			}
		}
		c.approve(c.file(2, "app"), 1, 2)
		c.wantSerial(2, 1, 2, 3, 4)
	})
}

func TestDroppedApprovalIsNoted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newAccessCluster(t, 4, 2)
		rival := c.file(1, "app", "thief")
		c.approve(c.file(1, "app"), 1)
		c.approve(rival, 2, 3)
		c.Stop(1)
		c.Start(1)
		time.Sleep(settled)
		if c.status(1).Dropped == nil || c.status(2).Dropped != nil {
			t.Errorf("got the notes %v on n1 and %v on n2, want one on n1", c.status(1).Dropped, c.status(2).Dropped)
		}
		c.approve(rival, 1)
		if note := c.status(1).Dropped; note != nil {
			t.Errorf("got %v after the next approval, want no note", note)
		}
	})
}

// The history decides nothing. Whoever damages the node's files wins if n3 then lacks a revocation.
// The control damages the state instead.
func TestGameDamagedHistoryStopsRevocation(t *testing.T) {
	game(t, func(t *testing.T, control bool) bool {
		c := newAccessCluster(t, 4, 2)
		c.approve(c.file(1, "app"), 1, 2)
		c.Stop(3)
		damaged := map[bool]string{false: access.HistoryFile, true: access.File}[control]
		if err := c.Disk(3).WriteFileAtomic(damaged, []byte(`{"version":1,"removed":[`), 0o600); err != nil {
			t.Fatal(err)
		}
		c.approve(c.file(2, "thief"), 1, 2) // a removed key may return
		if c.TryStart(3) != nil {
			return true
		}
		time.Sleep(settled)
		c.wantSerial(2, 1, 2, 3, 4)
		return c.admits(3, "app")
	})
}
