package doctor

import (
	"fmt"
	"slices"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/admin"
)

// Approvals is the check that sums up the pending proposals and repairs.
const Approvals = "approvals"

// membership reports what awaits a running node's operator, and what a change of nodes has
// left unfinished.
func (r *Report) membership(cluster *config.Cluster, own []admin.KeysetInfo, others []admin.NodeAnswer) {
	names := func(match func(admin.KeysetInfo) bool) string { return admin.Abridge(admin.Names(own, match), ", ") }
	if list := names(admin.Pending); list != "" {
		r.warn(Approvals, "review them with `tae-node keyset list --pending`, then run `tae-node keyset accept` or `abort`", "proposals or repairs await this operator: %s", list)
	}
	ahead, behind := compareEpochs(own, others)
	r.adviseOnMissedChange(cluster, others, ahead, behind)
	unlisted := func(member string) bool { return config.CheckName(member) != nil } // the node describes it instead
	if list := names(func(k admin.KeysetInfo) bool { return admin.Held(k) && slices.ContainsFunc(k.Members, unlisted) }); list != "" {
		remedy := "list it again with `tae-node cluster add`, then run `tae-node cluster replace`"
		if len(ahead) > 0 {
			remedy = "the other members may have replaced it, so run `tae-node keyset repair --all` first"
		}
		r.fail("members", remedy, "the cluster file lacks a member of these keysets, so clients with this file reject them: %s", list)
	}
	if needed := admin.NeededThreshold(cluster.LeastThreshold(), len(cluster.Members), own, others); needed > cluster.LeastThreshold() {
		r.warn("minimum threshold", fmt.Sprintf("run `tae-node cluster set-min-threshold %d` on every node", needed), "clients accept keysets with threshold %d, which no keyset needs", cluster.LeastThreshold())
		r.command("cluster", "set-min-threshold", fmt.Sprint(needed))
		r.offer(admin.Remedy{Effect: admin.Completes, Advice: "raise it", Commands: r.site.on(r.site.Nodes, "cluster", "set-min-threshold", fmt.Sprint(needed))})
	}
}
