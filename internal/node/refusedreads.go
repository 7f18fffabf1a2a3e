package node

import (
	"slices"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/keysets"
	"github.com/tae/tae/protocol"
)

// refusedReads returns those keysets of a status in which this node has refused a read of a closed or
// destroyed epoch within a time. It names only the keysets that the caller may rotate.
func (n *Node) refusedReads(caller protocol.Caller, list []keysets.Status, within time.Duration) (ids []protocol.KeysetID) {
	client, isClient := n.gate.Client(caller)
	if !isClient || within == 0 {
		return nil
	}

	since := n.cfg.Wall().Add(-within)
	rights := n.gate.Rules().Policy.Clients[client]
	for _, k := range list {
		closed := k.Kind == keystate.Closed && n.keeper.LastRefusedRead(k.Keyset, k.Epoch).After(since)
		if (closed || readsErasedEpoch(&k, since)) && config.RightsFor(rights, k.Name).Rotate {
			ids = append(ids, k.Keyset)
		}
	}
	return slices.Compact(ids)
}

// readsErasedEpoch leaves out transient clients, whose objects are in no store.
func readsErasedEpoch(k *keysets.Status, since time.Time) bool {
	for _, read := range k.ErasedReads {
		if !read.Transient && read.Last.After(since) {
			return true
		}
	}
	return false
}
