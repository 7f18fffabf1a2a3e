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
	r.unlistedMembers(own, others, len(ahead) > 0)
	if needed := admin.NeededThreshold(cluster.LeastThreshold(), len(cluster.Members), own, others); needed > cluster.LeastThreshold() {
		r.warn("minimum threshold", fmt.Sprintf("run `tae-node cluster set-min-threshold %d` on every node", needed), "clients accept keysets with threshold %d, which no keyset needs", cluster.LeastThreshold())
		r.command("cluster", "set-min-threshold", fmt.Sprint(needed))
		r.offer(admin.Remedy{Effect: admin.Completes, Advice: "raise it", Commands: r.site.on(r.site.Nodes, "cluster", "set-min-threshold", fmt.Sprint(needed))})
	}
}

// unlistedMembers reports the epochs with a member that the cluster file lacks. That may be a stolen
// node, so it advises listing the node only if nothing shows that it was replaced. outdated is set
// if other members serve later epochs or attempts.
func (r *Report) unlistedMembers(own []admin.KeysetInfo, others []admin.NodeAnswer, outdated bool) {
	unlisted := func(member string) bool { return config.CheckName(member) != nil } // the node describes it instead
	deleters := deletedBy(others)
	lacks := func(k admin.KeysetInfo) bool {
		return admin.Held(k) && slices.ContainsFunc(k.Members, unlisted) && len(deleters[k.ID]) < k.T // see missedDeletions
	}
	list := admin.Abridge(admin.Names(own, lacks), ", ")
	if list == "" {
		return
	}
	const text = "the cluster file lacks a member of these keysets, so clients with this file reject them: %s"
	destroy := admin.Remedy{Effect: admin.Completes, Advice: "it was replaced, and the other members have destroyed its epochs, so destroy them here too"}
	replaced, obsolete := outdated, false
	for _, k := range own {
		succeeds := func(later admin.KeysetInfo) bool {
			return later.ID == k.ID && later.Epoch > k.Epoch && admin.Held(later) && !lacks(later)
		}
		if !lacks(k) || !slices.ContainsFunc(own, succeeds) {
			continue
		}
		replaced = true
		if !destroyedByOthers(k, others) {
			continue
		}
		obsolete = true
		if k.Destruction == nil || k.Destruction.State == admin.DestructionHeld {
			destroy.Commands = append(destroy.Commands, r.site.here("keyset", "destroy", k.Name, "--epoch", fmt.Sprint(k.Epoch), "--after", r.site.wait())...)
		}
	}
	switch {
	case len(destroy.Commands) > 0:
		r.fail("members", destroy.Advice, text, list)
		r.offer(destroy)
	case obsolete:
		r.fail("members", "it was replaced; wait for the destruction of its epochs, which `tae-node keyset list` shows", text, list)
	case replaced:
		r.fail("members", "the other members may have replaced it, so run `tae-node keyset repair --all` first", text, list)
		for _, name := range admin.Names(own, lacks) {
			r.offer(r.site.repair(name))
		}
	default:
		r.fail("members", "unless it was replaced or may be stolen, list it again with `tae-node cluster add`, then run `tae-node cluster replace`", text, list)
	}
}
