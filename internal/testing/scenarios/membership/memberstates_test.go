package membership

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/testing/memberstates"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// reportAs makes n2 and n3 respond to status requests as the case says. An empty response
// counts as none.
func reportAs(t *testing.T, c *scenarios.Cluster, state memberstates.Case) {
	report := func(node int, down bool, edit func(*protocol.NodeStatus)) {
		c.Network.Lie(node, func(req, resp []byte) []byte {
			if !bytes.Equal(req, protocol.StatusRequest()) {
				return resp
			}
			status, err := protocol.ParseStatus(resp)
			if err != nil {
				t.Error(err)
			}
			if err != nil || down {
				return nil
			}
			edit(status)
			return status.Append(nil)
		})
	}
	report(2, state.SecondDown, func(*protocol.NodeStatus) {})
	report(3, state.ThirdDown, func(s *protocol.NodeStatus) { s.Keysets = state.Third(s.Keysets[len(s.Keysets)-1]) })
}

func TestMemberStatesInReadiness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 3, 2)
		c.Rotate("default")
		go c.Node(1).Watch(t.Context(), c.Network.Dial(netsim.Caller{Key: c.Config.Members[0].Key, Node: 1}))
		memberstates.Run(t, func(state memberstates.Case) bool {
			reportAs(t, c, state)
			time.Sleep(6 * time.Second) // of the bubble's clock; a node asks its peers every 5 s
			return len(c.Node(1).Problems()) == 0
		})
	})
}

// The client's doctor and the agent take their verdict on a keyset from Check.
func TestMemberStatesInCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 3, 2, taetest.WithClient("app", taetest.Rights{Encrypt: true}))
		c.Rotate("default")
		app := c.Client("app")
		memberstates.Run(t, func(state memberstates.Case) bool {
			reportAs(t, c, state)
			_, faults, err := app.Check(t.Context(), "default")
			if err != nil {
				t.Fatal(err)
			}
			return faults["default"] == nil
		})
	})
}
