package node

import (
	"context"
	"sync"
	"time"

	"github.com/tae/tae/internal/base/pace"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/protocol"
)

// deletedNamesEvery is the time between two comparisons, which grows to a minute with many keysets.
// Until then, the other members refuse a deleted name for this one.
const deletedNamesEvery = 10 * time.Second

// awaitedDeletionsEvery can be long, since the alert that depends on it waits for a day.
const awaitedDeletionsEvery = 10 * time.Minute

// followDeletions takes over the names of the keysets that the other nodes have deleted, and with
// order_approvals their deletions, until ctx ends.
func (n *Node) followDeletions(ctx context.Context, t peer.Transport) {
	var noted time.Time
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
		if n.cfg.OrderApprovals > 0 && time.Since(noted) >= awaitedDeletionsEvery {
			noted = time.Now()
			n.noteAwaitedDeletions(ctx)
		}
	}
}

// noteAwaitedDeletions finds, for the metrics, the withdrawn keysets that need no order on this node.
func (n *Node) noteAwaitedDeletions(ctx context.Context) {
	var withdrawn []admin.Target
	for name, k := range newestByName(n.keysets.Snapshot()) {
		if n.withdrawn(k) {
			withdrawn = append(withdrawn, admin.Target{Keyset: name})
		}
	}
	var names []string
	for _, u := range n.keeper.AskUsages(ctx, withdrawn) {
		if u.Value != nil && u.Value.WillFollow {
			names = append(names, u.Value.Keyset)
		}
	}
	n.willFollow.Store(&names)
}
