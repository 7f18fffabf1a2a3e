package doctor

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/internal/node/admin"
)

// reportOf returns a node's entries for package serving.
func reportOf(n admin.NodeAnswer) serving.Report {
	r := serving.Report{Node: n.Name, Silent: n.Error != ""}
	for _, k := range n.Keysets {
		epoch := serving.Epoch{Keyset: k.ID, Number: int(k.Epoch), Attempt: int(k.Attempt)}
		r.Add(serving.Entry{Epoch: epoch, State: k.Kind, Text: k.State})
	}
	return r
}

// A View holds the reports of a running node and its peers, by name.
type View map[string]serving.Report

// ViewOf returns the cluster as a running node sees it.
func ViewOf(own *admin.NodeStatus, auditFails bool, others []admin.NodeAnswer) View {
	self := serving.Report{Node: own.Node}
	active := map[string]admin.KeysetInfo{}
	for _, k := range own.Keysets {
		state := k.Kind
		if state == keystate.Active {
			active[k.ID] = k
			if k.Disabled {
				state = keystate.Disabled
			} else if auditFails {
				state = keystate.NotServed
			}
		}
		self.Add(serving.Entry{Epoch: k.ServingEpoch(), State: state, Text: k.State})
	}
	view := View{own.Node: self}
	for _, n := range others {
		// A node of an earlier version does not pass on the epochs or attempts of its peers.
		n.Keysets = slices.Clone(n.Keysets)
		for i := range n.Keysets {
			k := &n.Keysets[i]
			k.Epoch = cmp.Or(k.Epoch, active[k.ID].Epoch)
			k.Attempt = cmp.Or(k.Attempt, active[k.ID].Attempt)
		}
		view[n.Name] = reportOf(n)
	}
	return view
}

// Members returns which members serve an epoch of the node.
func (v View) Members(k *admin.KeysetInfo) serving.Members {
	return serving.Of(k.ServingEpoch(), v.reports(k))
}

// withdrawnBy returns the members that have disabled or deleted a keyset, if there are t of them.
func (v View) withdrawnBy(k *admin.KeysetInfo) []string {
	if members := v.Members(k); members.Withdrawn(k.T) {
		return members.With(serving.Disabled, serving.Deleted)
	}
	return nil
}

func (v View) reports(k *admin.KeysetInfo) (reports []serving.Report) {
	for _, name := range k.Members {
		r, asked := v[name]
		if !asked {
			r = serving.Report{Node: name, Silent: true}
		}
		reports = append(reports, r)
	}
	return reports
}

const quorumCheck = "quorum"

// quorums names the node's active keysets that too few members serve. It only warns: other checks
// fail for members that are down or faulty, and the rest are starting, behind or disabled on purpose.
func (r *Report) quorums(own *admin.NodeStatus, others []admin.NodeAnswer) {
	view := ViewOf(own, r.AuditFails, others)
	keysets := map[string][]string{} // by the absent members
	for _, k := range own.Keysets {
		if k.Kind != keystate.Active || k.Disabled {
			continue
		}
		if nodes := view.withdrawnBy(&k); nodes != nil { // missedDeletions replaces this once t have deleted it
			r.warn("keyset "+k.Name, "ask their operators, and repeat their `tae-node keyset disable` or `delete` here",
				"%s have disabled or deleted it, but this node still serves it", strings.Join(nodes, ", "))
			continue
		}
		if members := view.Members(&k); members.Count(serving.Serves) < k.T {
			absent := strings.Join(members.Absent(), ", ")
			keysets[absent] = append(keysets[absent], k.Name)
		}
	}
	for _, absent := range slices.Sorted(maps.Keys(keysets)) {
		r.warn(quorumCheck, "see `tae-node keyset list` on those members",
			"too few members serve keyset %s; missing: %s", admin.Abridge(keysets[absent], ", "), absent)
	}
	r.requiredChecks(own, view)
}
