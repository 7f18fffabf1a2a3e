package node

import (
	"context"
	"sync"
	"time"

	"github.com/tae/tae/internal/base/pace"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/protocol"
)

// deletedNamesEvery is the time between two comparisons, which grows to a minute with many keysets.
// Until then, the other members refuse a deleted name for this one.
const deletedNamesEvery = 10 * time.Second

// followDeletions takes over the names of the keysets that the other nodes have deleted, and with
// order_approvals their deletions, until ctx ends.
func (n *Node) followDeletions(ctx context.Context, t peer.Transport) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(deletedNamesEvery + 10*pace.Pause(n.keysets.FileCount())):
		}
		places := n.roster.Others()
		statuses := make([]*protocol.NodeStatus, len(places))
		var group sync.WaitGroup
		for i, place := range places {
			group.Go(func() { statuses[i] = peer.Probe(ctx, t, place, n.roster.Name(place)).Status })
		}
		group.Wait()
		n.keysets.AdoptTombstones(statuses, n.gate.Rules().Cluster.LeastThreshold())
		byKey := map[[32]byte]*protocol.NodeStatus{}
		for i, place := range places {
			byKey[n.roster.Node(place).Key] = statuses[i]
		}
		n.keeper.FollowDeletions(ctx, byKey)
	}
}
