package doctor

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/admin"
)

// adviseOnMissedChange corrects remedies where a node has both an earlier epoch and another cluster
// file, as after a restore from before a replacement. Its file lists the node that was replaced,
// which the usual remedies would start, restore, or copy into the other files.
func (r *Report) adviseOnMissedChange(cluster *config.Cluster, others []admin.NodeAnswer, ahead, behind []string) {
	hash := fmt.Sprintf("%x", cluster.Hash())
	withOtherFile := func(names []string) (differing []string) {
		for _, n := range others {
			if slices.Contains(names, n.Name) && n.ClusterHash != hash {
				differing = append(differing, n.Name)
			}
		}
		return differing
	}
	const catchUp = "start it again, and run `tae-node keyset repair --all` there"
	if sources := withOtherFile(ahead); len(sources) > 0 {
		r.missedChange = "this node has missed a change: stop it, give it the cluster file of " + strings.Join(sources, " and ") + " if their operators confirm that, " + catchUp
		for _, n := range others {
			if n.Error != "" && n.Kind != admin.KindBlocked {
				r.amend("node "+n.Name, "correct this node's cluster file first, since the other members may have replaced "+n.Name)
			}
		}
	} else if stale := withOtherFile(behind); len(stale) > 0 {
		r.missedChange = strings.Join(stale, " and ") + " has missed a change: stop that node, give it this cluster file, " + catchUp
	}
	if r.missedChange != "" {
		r.amend(clusterFile, r.missedChange)
	}
}

// amend replaces the remedy of a check that has failed.
func (r *Report) amend(check, remedy string) {
	for i, f := range r.Findings {
		if f.Check == check && f.Level == Fail {
			r.Findings[i].Remedy = remedy
		}
	}
}
