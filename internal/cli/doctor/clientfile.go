package doctor

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/drift"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/sdk/inner"
)

// currentClusterFile does not name a node's cluster.yaml, which lists no client beside an access file.
const currentClusterFile = "replace cluster.yaml with the output of `tae-node access export --cluster` on a node"

// fileViews is what a client has learned from the nodes whose cluster file has another hash than its own.
type fileViews struct {
	byNode    map[string]drift.ClientView // without the nodes that could not tell
	threshold int                         // how many nodes must lack a key before that is worth a warning
}

func askFileViews(ctx context.Context, c *client.Client, cluster *config.Cluster, nodes []client.NodeStatus) fileViews {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	views := fileViews{byNode: map[string]drift.ClientView{}, threshold: lowestThreshold(cluster, nodes)}
	own := cluster.Hash()
	var mu sync.Mutex
	var group sync.WaitGroup
	for _, n := range nodes {
		if n.Err != nil || n.ClusterHash == own {
			continue
		}
		group.Go(func() {
			if view, err := drift.AskAsClient(ctx, inner.Of(c).Transport(), n.Index, cluster); err == nil {
				mu.Lock()
				defer mu.Unlock()
				views.byNode[n.Name] = view
			}
		})
	}
	group.Wait()
	return views
}

// lowestThreshold is at least 2, so that one node's word raises no warning.
func lowestThreshold(cluster *config.Cluster, nodes []client.NodeStatus) int {
	var thresholds []int
	for _, n := range nodes {
		for _, k := range n.Keysets {
			thresholds = append(thresholds, k.T)
		}
	}
	if len(thresholds) == 0 {
		return max(cluster.LeastThreshold(), 2)
	}
	return max(slices.Min(thresholds), 2)
}

// clientFile replaces the verdict on the hashes, which change with every client of the cluster. An
// application needs only the right nodes, and must not trust an author whom the nodes have removed.
func (r *Report) clientFile(cluster *config.Cluster, list []admin.NodeAnswer, views fileViews) {
	others := otherHashes(cluster, list)
	if len(others) == 0 {
		return
	}
	differing := slices.DeleteFunc(others, func(node string) bool { return views.byNode[node].SameNodes })
	r.dropClusterFile()
	switch {
	case len(differing) == 0:
		r.ok(clusterFile, "has the same nodes as all reachable nodes")
	case usableByClient(cluster, list):
		r.warn(clusterFile, currentClusterFile,
			"differs from that of the nodes; all %d members respond with the listed keys and agree with each other", len(list))
	default:
		r.fail(clusterFile, "if this file is outdated, "+currentClusterFile+"; otherwise run `tae-node doctor` on the nodes",
			"%s", differsText(cluster, differing))
	}

	lacking := map[config.PublicKey]int{}
	for _, view := range views.byNode {
		for _, key := range view.Lacks {
			lacking[key]++
		}
	}
	names, removed := cluster.ClientNames(), map[string]bool{}
	for key, count := range lacking {
		if count >= views.threshold {
			removed[names[key]] = true
		}
	}
	if len(removed) > 0 {
		r.warn(clusterFile, "if the key was removed, "+currentClusterFile+" that has removed it; "+
			"this client then loses any columns and volumes that the key wrote, so first have it listed under retired_keys or, if it was stolen, follow docs/incidents.md",
			"trusts a key of %s as an author, which %d or more nodes do not list", admin.Abridge(slices.Sorted(maps.Keys(removed)), ", "), views.threshold)
	}
}
