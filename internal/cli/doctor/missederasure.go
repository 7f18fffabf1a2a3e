package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/internal/node/admin"
)

// This file is about keys that this node has and the other members have erased, as after a restore.
// It takes the word of t of them, of which one is honest.

// newestEpochs returns, by keyset ID, the last epoch of which this node has keys. Only its threshold and
// members count: an earlier epoch may have had a lower threshold, and one member can make up a proposal.
func newestEpochs(own []admin.KeysetInfo) map[string]admin.KeysetInfo {
	newest := map[string]admin.KeysetInfo{}
	for _, k := range own {
		if admin.Held(k) && k.Epoch >= newest[k.ID].Epoch {
			newest[k.ID] = k
		}
	}
	return newest
}

// includeQuorum reports whether t of the nodes are members of an epoch. For each member that the cluster
// file lacks, one other node counts: this node cannot know which has succeeded it.
func includeQuorum(nodes []string, k admin.KeysetInfo) bool {
	var members, unlisted int
	for _, member := range k.Members {
		if isUnlisted(member) {
			unlisted++
		} else if slices.Contains(nodes, member) {
			members++
		}
	}
	successors := min(unlisted, len(nodes)-members)
	return k.T > 0 && members+successors >= k.T
}

// deletedBy returns, by keyset ID, the nodes that have deleted it.
func deletedBy(others []admin.NodeAnswer) map[string][]string {
	nodes := map[string][]string{}
	var reports []serving.Report
	for _, n := range others {
		reports = append(reports, reportOf(n))
		for _, k := range n.Keysets {
			nodes[k.ID] = nil
		}
	}
	for id := range nodes {
		nodes[id] = serving.Of(serving.Epoch{Keyset: id}, reports).With(serving.Deleted)
	}
	return nodes
}

// MissedDeletions returns, by name, the newest epoch of each keyset of which a node has keys, and which t
// other members have deleted.
func MissedDeletions(own []admin.KeysetInfo, others []admin.NodeAnswer) map[string]admin.KeysetInfo {
	deleters := deletedBy(others)
	missed := map[string]admin.KeysetInfo{}
	for id, k := range newestEpochs(own) {
		if includeQuorum(deleters[id], k) {
			missed[k.Name] = k
		}
	}
	return missed
}

// missedDeletions replaces the findings about a keyset that t other members have deleted. Those would
// advise a repair, for which nobody has the keys.
func (r *Report) missedDeletions(own []admin.KeysetInfo, others []admin.NodeAnswer) {
	deleters, missed := deletedBy(others), MissedDeletions(own, others)
	failed := map[string]bool{} // by check
	r.Findings = slices.DeleteFunc(r.Findings, func(f Finding) bool {
		failed[f.Check] = failed[f.Check] || f.Level == Fail
		name, aboutKeyset := strings.CutPrefix(f.Check, "keyset ")
		_, isMissed := missed[name]
		return aboutKeyset && isMissed
	})
	changing := admin.Names(own, func(k admin.KeysetInfo) bool { return k.Kind.Generating() })
	for _, name := range slices.Sorted(maps.Keys(missed)) {
		k, check := missed[name], "keyset "+name
		report := r.warn
		if failed[check] {
			report = r.fail
		}
		text := strings.Join(deleters[k.ID], ", ") + " have deleted it, but this node has not"
		const advice = "if their operators confirm that, delete it here too"
		switch d := k.Deletion; {
		case slices.Contains(changing, name):
			report(check, "", "%s; a change that cannot complete prevents that", text)
			r.offerHere(admin.Completes, "abort it, and check again", "keyset", "abort", name)
		case hasUnlistedMember(k), d != nil && d.State == admin.DestructionOverdue: // a wait needs every member
			report(check, "", "%s", text)
			r.offerHere(admin.GivesUp, advice, "keyset", "delete", name, "--now")
		case d == nil, d.State.NeedsOperator():
			report(check, "", "%s", text)
			r.offerHere(admin.GivesUp, advice, "keyset", "delete", name, "--after", r.site.wait())
		case time.Until(d.Due) > admin.SuggestedWait(r.site.MinWait)+time.Minute: // as when a restored node begins the whole wait anew
			report(check, "", "%s; its deletion is %v", text, d)
			r.offerHere(admin.GivesUp, "if their operators confirm that, shorten the wait", "keyset", "delete", name, "--after", r.site.wait())
		default:
			report(check, "wait", "%s; its deletion is %v", text, d)
		}
	}
}

// missedDestructions reports a former member's epochs that t other members have destroyed. It fails only
// if this node would serve one.
func (r *Report) missedDestructions(epochs []admin.KeysetInfo) {
	if len(epochs) == 0 {
		return
	}
	report := r.warn
	if slices.ContainsFunc(epochs, admin.Held) {
		report = r.fail
	}
	destroy := admin.Remedy{Effect: admin.Completes, Advice: "if their operators confirm that, destroy them here too"}
	for _, k := range epochs {
		if k.Destruction == nil || k.Destruction.State == admin.DestructionHeld {
			destroy.Commands = append(destroy.Commands, r.site.here("keyset", "destroy", k.Name, "--epoch", fmt.Sprint(k.Epoch), "--after", r.site.wait())...)
		}
	}
	const text = "this node still has epochs that a former member had, and that the other members have destroyed: %s"
	names := admin.Abridge(admin.Names(epochs, hasUnlistedMember), ", ")
	if len(destroy.Commands) == 0 {
		report(membersCheck, "wait for their destruction, which `tae-node keyset list` shows", text, names)
		return
	}
	report(membersCheck, destroy.Advice, text, names)
	r.offer(destroy)
}
