package doctor

import (
	"fmt"
	"slices"

	"github.com/tae/tae/internal/base/bulk"
	"github.com/tae/tae/internal/cli/diagnosis"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// Approvals is the check that sums up the pending proposals and repairs.
const Approvals = "approvals"

const membersCheck = "members"

// membership reports what awaits a running node's operator, and what a change of nodes has
// left unfinished.
func (r *Report) membership(cluster *config.Cluster, own []admin.KeysetInfo, others []admin.NodeAnswer, outdated bool) {
	names := func(match func(admin.KeysetInfo) bool) string { return bulk.Names(admin.Names(own, match)) }
	if list := names(admin.Pending); list != "" {
		r.warn(Approvals, "review them with `tae-node keyset list --pending`, then run `tae-node keyset accept` or `abort`", "proposals or repairs await this operator: %s", list)
		r.offer(r.site.approval(own, cluster.LeastThreshold()))
	}
	r.unlistedMembers(outdated)
	r.leftoverEpochs(own)
	r.margins(own)
	// A reshare that is under way must not be told to undo its preparation.
	least, keysets := cluster.LeastThreshold(), r.Diagnosis.KeysetsAfter(nil)
	if r.rejectedKeysets(Warn, keysets, least) {
		return
	}
	if r.keysetsAboveMinimum(least, own, admin.UsableThreshold(least, len(cluster.Members), slices.Concat(own, keysets), others)) {
		return
	}
	if needed := admin.NeededThreshold(least, len(cluster.Members), slices.Concat(own, keysets), others); needed > least {
		r.minThreshold(Warn, needed, "raise it", fmt.Sprintf("clients accept keysets with threshold %d, which no keyset needs", least))
	}
}

const (
	standInRisk       = "a new client takes the word of %d nodes, so they could stand in for %s, whose threshold is higher"
	raiseMinimumLater = "raise it once all nodes are up, and no keyset with a lower threshold omits one " +
		"(under tae1, move its data and delete it; see docs/moving.md); until then, set min_threshold in client.yaml"
)

// keysetsAboveMinimum reports whether fewer nodes than a keyset's threshold could mislead a new client, and says
// so. usable is the highest minimum that the other keysets allow.
func (r *Report) keysetsAboveMinimum(least int, own []admin.KeysetInfo, usable int) bool {
	above := slices.DeleteFunc(slices.Clone(own), func(k admin.KeysetInfo) bool { return k.Kind != keystate.Active || k.T <= least })
	if len(above) == 0 {
		return false
	}

	text := fmt.Sprintf(standInRisk, least, bulk.Keysets(admin.Names(above, admin.Held)))
	if t := min(usable, admin.HighestThreshold(above, nil)); t > least {
		r.minThreshold(Fail, t, "raise it, and give new clients the new cluster file", text)
	} else { // as in the middle of a change of nodes
		r.warn("minimum threshold", raiseMinimumLater, "%s", text)
	}
	return true
}

// rejectedKeysets reports whether clients with this minimum threshold reject some of the keysets, and says so.
func (r *Report) rejectedKeysets(level Level, keysets []admin.KeysetInfo, least int) bool {
	names, needed := diagnosis.Rejected(keysets, len(r.site.Nodes), least)
	if len(names) > 0 {
		r.minThreshold(level, needed, "lower it; clients with follow: false then need the new cluster file",
			fmt.Sprintf("a keyset that omits some nodes needs threshold %d, so clients without a lower min_threshold of their own reject %s", least, bulk.Keysets(names)))
	}
	return len(names) > 0
}

func (r *Report) minThreshold(level Level, t int, advice, text string) {
	args := []string{"cluster", "set-min-threshold", fmt.Sprint(t)}
	r.Findings = append(r.Findings, Finding{Level: level, Check: "minimum threshold", Text: text})
	r.say(fmt.Sprintf("run `tae-node cluster set-min-threshold %d` on every node", t))
	r.offer(admin.Remedy{Effect: admin.Completes, Advice: advice, Commands: r.site.on(r.site.Nodes, args...)})
}

// approval returns the remedy for the requests that await this operator. Proposals for deleted
// keysets come first, since an approval of all would fail on them. So do new keysets that clients
// would reject under the minimum threshold least, such as a sign-up from before the cluster grew.
func (s Site) approval(own []admin.KeysetInfo, least int) admin.Remedy {
	deleted := admin.Names(own, func(k admin.KeysetInfo) bool { return k.Deleted })
	rejection := admin.Remedy{Effect: admin.Completes, Advice: "reject those for deleted keysets, and new keysets for which you would have to lower min_threshold; then check again"}
	for _, k := range own {
		useless := admin.ProposedAsNew(k) && diagnosis.IsRejected(k, len(s.Nodes), least)
		if useless || k.Kind == keystate.Proposed && slices.Contains(deleted, k.Name) {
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

// unlistedMembers reports the epochs with a member that the cluster file lacks. That may be a stolen
// node, so it advises listing the node only if nothing shows that it was replaced. outdated is set
// if other members serve later epochs or attempts.
func (r *Report) unlistedMembers(outdated bool) {
	obsolete, needed, replaced := r.Diagnosis.FormerEpochs()
	r.missedDestructions(obsolete)

	const text = "the cluster file lacks a member of these keysets, so clients with this file reject them: %s"
	names := admin.Names(needed, admin.Held)
	switch {
	case len(names) == 0:
	case outdated, replaced:
		r.fail(membersCheck, "", text, bulk.Names(names))
		// --all would fail for a keyset that the others have deleted, so the commands name one.
		repairable := func(name string) bool {
			return r.adviser.Remedy(r.problemAt(diagnosis.FormerMember, name, r.site.Node)) == diagnosis.Repair
		}
		name := names[max(0, slices.IndexFunc(names, repairable))]
		if r.advise(r.problemAt(diagnosis.FormerMember, name, r.site.Node), "the other members may have replaced it, so run `tae-node keyset repair --all` first") {
			r.offerRepair(name)
		}
	default:
		r.fail(membersCheck, "unless it was replaced or may be stolen, list it again with `tae-node cluster add`, then run `tae-node cluster replace`", text, bulk.Names(names))
	}
}
