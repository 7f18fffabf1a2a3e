package doctor

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tae/tae/internal/node/admin"
)

// leftoverEpochs reports the epochs that t other members have destroyed, and for which this node has
// no order, as after a restore. Those of a former member, and deleted keysets, have their own findings.
func (r *Report) leftoverEpochs(own []admin.KeysetInfo, others []admin.NodeAnswer) {
	deleters, destroyers, newest := deletedBy(others), destroyersByEpoch(others), newestEpochs(own)
	for _, k := range own {
		last := newest[k.ID]
		unordered := admin.Held(k) && k.Epoch < last.Epoch && k.Destruction == nil
		if !unordered || hasUnlistedMember(k) || includeQuorum(deleters[k.ID], last) {
			continue
		}
		if nodes := destroyers[epochID{k.ID, k.Epoch}]; includeQuorum(nodes, last) {
			r.warn("keyset "+k.Name, "", "%s have destroyed epoch %d, but this node has not", strings.Join(nodes, ", "), k.Epoch)
			r.offerHere(admin.Completes, "if their operators confirm that, destroy it here too", "keyset", "destroy", k.Name, "--epoch", fmt.Sprint(k.Epoch), "--after", r.site.wait())
		}
	}
}

type epochID struct {
	keyset string
	epoch  uint16
}

// destroyersByEpoch returns the nodes that have destroyed each epoch.
func destroyersByEpoch(others []admin.NodeAnswer) map[epochID][]string {
	nodes := map[epochID][]string{}
	for _, n := range others {
		for _, k := range n.Keysets {
			id, state := epochID{k.ID, k.Epoch}, admin.KeysetInfo{Kind: k.Kind}
			if state.Erased() && !slices.Contains(nodes[id], n.Name) {
				nodes[id] = append(nodes[id], n.Name)
			}
		}
	}
	return nodes
}
