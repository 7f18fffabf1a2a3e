package doctor

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/internal/node/admin"
)

// dialLimit bounds the wait for one node's addresses, of which some may drop packets.
const dialLimit = 15 * time.Second

const lookupRemedy = "check this machine's name servers and the name in cluster.yaml; if the name exists only while the node runs, start the node"

// addresses warns of nodes that respond only over a connection which they have made themselves.
// Clients cannot use them.
func (r *Report) addresses(ctx context.Context, cluster *config.Cluster, others []admin.NodeAnswer) {
	ctx, cancel := context.WithTimeout(ctx, dialLimit)
	defer cancel()

	var connected []p2p.Peer
	for _, n := range others {
		if m := cluster.Member(n.Name); m != nil && n.Error == "" {
			connected = append(connected, p2p.Peer{Name: m.Name, Key: m.Key[:], Addrs: m.Addrs})
		}
	}

	for i, reach := range p2p.Listening(ctx, connected) {
		m := connected[i]
		if errors.Is(reach.Err, p2p.ErrLookup) {
			r.warn("address of "+m.Name, lookupRemedy, "it is connected, but this machine %v", reach.Err)
		} else if !reach.Listens {
			r.warn("address of "+m.Name, "open its port, and check listen in its node.yaml; if it has moved, run `tae-node cluster set-address`",
				"it is connected, but cannot be reached at %s, so clients may be unable to use it", strings.Join(m.Addrs, " or "))
		}
	}
}
