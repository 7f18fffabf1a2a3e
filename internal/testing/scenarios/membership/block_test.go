//go:build system

package membership

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

func blockAt(t *testing.T, c *scenarios.Cluster, at, blocked int) {
	t.Helper()
	if err := node.ControlOf(c.Node(at)).Keysets.Block(c.Config.Members[blocked-1].Key); err != nil {
		t.Fatal(err)
	}
}

// disconnect makes a node refuse all requests of another.
func disconnect(c *scenarios.Cluster, at, other int) {
	n := c.Node(at)
	c.Network.AddNode(at, c.Config.Members[at-1].Key, func(ctx context.Context, from netsim.Caller, req []byte) []byte {
		if from.Node == other {
			return peer.Refusal(protocol.CodeDenied, "not connected")
		}
		return n.Handle(ctx, protocol.Caller{Key: from.Key, Node: from.Node}, req)
	})
}

// n4 wins if it gets the keys of a new epoch, although n1 has shut it out and restarted. In the
// control, n1 only has no connection to it.
func TestGameBlockedNodeGetsNoKeys(t *testing.T) {
	t.Parallel()
	for _, blocked := range []string{"before the proposal", "after joining", "never"} {
		t.Run(blocked, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := scenarios.NewCluster(t, 4, 2, taetest.WithTAE3())
				c.Stop(3)
				if blocked == "before the proposal" {
					blockAt(t, c, 1, 4)
				}
				rotateAt(t, c, 4, "default")
				if blocked == "after joining" {
					blockAt(t, c, 1, 4)
				}
				c.Stop(1)
				c.Start(1)
				disconnect(c, 1, 4)
				disconnect(c, 4, 1)
				c.Start(3)
				time.Sleep(time.Minute)
				state := c.EpochState(4, "default", 2)
				if wins := keystate.Parse(state) == keystate.Active; wins != (blocked == "never") {
					t.Errorf("epoch 2 at n4 is %q", state)
				}
			})
		})
	}
}

// An epoch that n1 has signed may be in use, so it completes. The next one needs the block undone.
func TestBlockSparesSignedEpochAndIsReversible(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 4, 2)
		cert := withholdEpoch(t, c)
		blockAt(t, c, 1, 4)
		c.Present(t, 4, cert, 2)
		c.Serves(t, 2, 1, 1, 2, 3)
		if _, err := c.Node(1).Rotate("default"); !strings.Contains(fmt.Sprint(err), "n1 has blocked n4") {
			t.Errorf("got %v, want a refusal", err)
		}
		if err := node.ControlOf(c.Node(1)).Keysets.Unblock(c.Config.Members[3].Key); err != nil {
			t.Fatal(err)
		}
		for i := 1; i <= 4; i++ {
			c.Stop(i)
			c.Start(i)
		}
		c.Rotate("default")
	})
}
