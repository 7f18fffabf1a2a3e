package doctor

import (
	"fmt"
	"slices"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// Approvals is the check that sums up the pending proposals and repairs.
const Approvals = "approvals"

const membersCheck = "members"

// membership reports what awaits a running node's operator, and what a change of nodes has
// left unfinished.
func (r *Report) membership(cluster *config.Cluster, own []admin.KeysetInfo, others []admin.NodeAnswer) {
	names := func(match func(admin.KeysetInfo) bool) string { return admin.Abridge(admin.Names(own, match), ", ") }
	if list := names(admin.Pending); list != "" {
		r.warn(Approvals, "review them with `tae-node keyset list --pending`, then run `tae-node keyset accept` or `abort`", "proposals or repairs await this operator: %s", list)
		r.offer(r.site.approval(own))
	}
	ahead, behind := compareEpochs(own, others)
	r.adviseOnMissedChange(cluster, others, ahead, behind)
	r.unlistedMembers(own, others, len(ahead) > 0)
	r.leftoverEpochs(own, others)
	r.askOnlyMembers(others)
	if needed := admin.NeededThreshold(cluster.LeastThreshold(), len(cluster.Members), own, others); needed > cluster.LeastThreshold() {
		r.warn("minimum threshold", fmt.Sprintf("run `tae-node cluster set-min-threshold %d` on every node", needed), "clients accept keysets with threshold %d, which no keyset needs", cluster.LeastThreshold())
		r.command("cluster", "set-min-threshold", fmt.Sprint(needed))
		r.offer(admin.Remedy{Effect: admin.Completes, Advice: "raise it", Commands: r.site.on(r.site.Nodes, "cluster", "set-min-threshold", fmt.Sprint(needed))})
	}
}

// approval returns the remedy for the requests that await this operator. Proposals for deleted
// keysets come first, since an approval of all would fail on them.
func (s Site) approval(own []admin.KeysetInfo) admin.Remedy {
	deleted := admin.Names(own, func(k admin.KeysetInfo) bool { return k.Deleted })
	rejection := admin.Remedy{Effect: admin.Completes, Advice: "reject those for deleted keysets, and check again"}
	for _, k := range own {
		if k.Kind == keystate.Proposed && slices.Contains(deleted, k.Name) {
			rejection.Commands = append(rejection.Commands, s.here("keyset", "abort", k.Name)...)
		}
	}
	if len(rejection.Commands) > 0 {
		return rejection
	}
	var requesters []string
	for _, k := range own {
		for _, request := range admin.Requests(k) {
			requesters = append(requesters, request.From)
		}
	}
	slices.Sort(requesters)
	remedy := admin.Remedy{Effect: admin.Completes, Advice: "approve them only if that node's operator confirms them out of band"}
	for _, node := range slices.Compact(requesters) {
		remedy.Commands = append(remedy.Commands, s.here("keyset", "accept", "--all", "--from", node)...)
	}
	return remedy
}

// isUnlisted reports whether the cluster file lacks a member, which the node then describes instead of naming.
func isUnlisted(member string) bool { return config.CheckName(member) != nil }

func hasUnlistedMember(k admin.KeysetInfo) bool { return slices.ContainsFunc(k.Members, isUnlisted) }

// wasReplaced reports whether a later epoch of k's keyset has only listed members.
func wasReplaced(k admin.KeysetInfo, own []admin.KeysetInfo) bool {
	return slices.ContainsFunc(own, func(later admin.KeysetInfo) bool {
		return later.ID == k.ID && later.Epoch > k.Epoch && admin.Held(later) && !hasUnlistedMember(later)
	})
}

// completeStatusEpochs is a number of epochs that a status is sure to list. Above 1 MiB, it omits past ones.
const completeStatusEpochs = 2000

// A listing is what one node's status says of one keyset.
type listing struct {
	rows     []admin.KeysetState
	complete bool
}

// isComplete judges by the epochs' numbers, since a status does not say whether it omits any.
func isComplete(n admin.NodeAnswer) bool {
	newest, epochs := map[string]int{}, 0
	for _, k := range n.Keysets {
		newest[k.ID] = max(newest[k.ID], int(k.Epoch))
	}
	for _, count := range newest {
		epochs += count
	}
	return epochs <= completeStatusEpochs
}

// listedEpochs returns the listings by keyset ID and node.
func listedEpochs(others []admin.NodeAnswer) map[string]map[string]listing {
	listed := map[string]map[string]listing{}
	for _, n := range others {
		complete := isComplete(n)
		for _, k := range n.Keysets {
			if listed[k.ID] == nil {
				listed[k.ID] = map[string]listing{}
			}
			listed[k.ID][n.Name] = listing{append(listed[k.ID][n.Name].rows, k), complete}
		}
	}
	return listed
}

// joinedAfter returns the nodes whose complete status has a later epoch than k, but not k. A newcomer receives
// every live epoch, so it stands in for a replaced member that had destroyed k. A member looks the same
// during its repair, so none counts while any node may still serve k's epoch.
func joinedAfter(k admin.KeysetInfo, own []admin.KeysetInfo, listed map[string]listing) (nodes []string) {
	mayServe := func(o admin.KeysetInfo) bool {
		return o.Epoch == k.Epoch && admin.Held(o) && (o.Kind != keystate.NotServed || !hasUnlistedMember(o))
	}
	if slices.ContainsFunc(own, mayServe) {
		return nil
	}
	same := func(o admin.KeysetState) bool { return o.Epoch == k.Epoch }
	later := func(o admin.KeysetState) bool { return o.Epoch > k.Epoch }
	live := func(o admin.KeysetState) bool { return same(o) && (o.Kind.Serving() || o.Kind == keystate.Starting) }
	for node, l := range listed {
		if slices.ContainsFunc(l.rows, live) {
			return nil
		}
		if l.complete && slices.ContainsFunc(l.rows, later) && !slices.ContainsFunc(l.rows, same) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// unlistedMembers reports the epochs with a member that the cluster file lacks. That may be a stolen
// node, so it advises listing the node only if nothing shows that it was replaced. outdated is set
// if other members serve later epochs or attempts.
func (r *Report) unlistedMembers(own []admin.KeysetInfo, others []admin.NodeAnswer, outdated bool) {
	var obsolete, needed []admin.KeysetInfo
	epochs := admin.ByKeyset(own)
	deleters, destroyers, newest := deletedBy(others), destroyersByEpoch(others), newestEpochs(own)
	listed := listedEpochs(others)
	for _, k := range own {
		hasKeys := admin.Held(k) || k.Kind == keystate.Superseded
		if !hasKeys || !hasUnlistedMember(k) {
			continue
		}
		witnesses := slices.Concat(destroyers[epochID{k.ID, k.Epoch}], joinedAfter(k, epochs[k.ID], listed[k.ID]))
		switch {
		case includeQuorum(deleters[k.ID], newest[k.ID]): // missedDeletions reports it
		case wasReplaced(k, epochs[k.ID]) && includeQuorum(witnesses, newest[k.ID]):
			obsolete = append(obsolete, k)
		case admin.Held(k):
			needed = append(needed, k)
			outdated = outdated || wasReplaced(k, epochs[k.ID])
		}
	}
	r.missedDestructions(obsolete)

	const text = "the cluster file lacks a member of these keysets, so clients with this file reject them: %s"
	names := admin.Names(needed, admin.Held)
	switch {
	case len(names) == 0:
	case outdated:
		r.fail(membersCheck, "the other members may have replaced it, so run `tae-node keyset repair --all` first", text, admin.Abridge(names, ", "))
		r.offer(r.site.repair(names[0])) // --all would fail for a keyset that the others have deleted
	default:
		r.fail(membersCheck, "unless it was replaced or may be stolen, list it again with `tae-node cluster add`, then run `tae-node cluster replace`", text, admin.Abridge(names, ", "))
	}
}
