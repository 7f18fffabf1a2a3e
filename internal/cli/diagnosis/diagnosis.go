// Package diagnosis compares a node's keysets with the statuses of the other nodes. It does no I/O.
// Statuses are not signed, so the results are advice: no request and no destruction may depend on them.
package diagnosis

import (
	"cmp"
	"slices"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/internal/node/admin"
)

// A Diagnosis is one round of statuses, prepared for questions about any number of keysets. Only
// present responses count. The zero value knows no keyset.
type Diagnosis struct {
	own    []admin.KeysetInfo
	epochs map[string][]admin.KeysetInfo // the same, by keyset ID
	// newest has, by keyset ID, the last epoch of which this node has keys. Only its threshold and members
	// count: an earlier epoch may have had a lower threshold, and one member can make up a proposal.
	newest map[string]admin.KeysetInfo
	self   serving.Report
	others []serving.Report

	names    map[string]map[string]bool // the keysets of each other node that has responded
	complete map[string]bool            // by node; see isComplete
	terms    map[string]dprf.Params     // by keyset name; see StatedTerms
}

// StatedTerms returns the highest that any other node states for a keyset's last epoch. This node's own may precede a reshare.
func (d Diagnosis) StatedTerms(name string) dprf.Params { return d.terms[name] }

// New reads the statuses. auditFails says that this node cannot write its audit log, and so serves nothing.
func New(own *admin.NodeStatus, auditFails bool, others []admin.NodeAnswer) Diagnosis {
	d := Diagnosis{own: own.Keysets, epochs: admin.ByKeyset(own.Keysets),
		newest: map[string]admin.KeysetInfo{}, names: map[string]map[string]bool{}, complete: map[string]bool{}, terms: map[string]dprf.Params{}}
	entries := make([]serving.Entry, len(own.Keysets))
	for i, k := range own.Keysets {
		if admin.Held(k) && k.Epoch >= d.newest[k.ID].Epoch {
			d.newest[k.ID] = k
		}
		state := k.Kind
		if state == keystate.Active && k.Disabled {
			state = keystate.Disabled
		} else if state == keystate.Active && auditFails {
			state = keystate.NotServed
		}
		entries[i] = serving.Entry{Epoch: k.ServingEpoch(), State: state, Text: k.State}
	}
	d.self = serving.NewReport(own.Node, entries)
	for _, n := range others {
		names := map[string]bool{}
		for _, k := range n.Keysets {
			names[k.Name] = true
		}
		for name, k := range lastCertified(n) {
			d.terms[name] = dprf.Params{N: max(d.terms[name].N, k.N), T: max(d.terms[name].T, k.T)}
		}
		if n.Error == "" {
			d.names[n.Name] = names
		}
		d.complete[n.Name] = isComplete(n)
		d.others = append(d.others, reportOf(n))
	}
	for id, k := range d.newest {
		if k.Leftover && d.mayLiveOn(k) {
			k.Leftover = false
			d.newest[id] = k
		}
	}
	return d
}

// lastCertified returns, by keyset name, the last sharing of which a node has or had keys. Earlier ones keep
// their terms after a reshare, and a proposal may never complete.
func lastCertified(n admin.NodeAnswer) map[string]admin.KeysetState {
	last := map[string]admin.KeysetState{}
	for _, k := range n.Keysets {
		certified := k.Kind.Serving() || k.Kind.InUse() || serving.IsDeleted([]keystate.State{k.Kind})
		if l := last[k.Name]; certified && cmp.Or(cmp.Compare(k.Epoch, l.Epoch), cmp.Compare(k.Attempt, l.Attempt)) >= 0 {
			last[k.Name] = k
		}
	}
	return last
}

// reportOf returns a node's entries for package serving.
func reportOf(n admin.NodeAnswer) serving.Report {
	entries := make([]serving.Entry, len(n.Keysets))
	for i, k := range n.Keysets {
		epoch := serving.Epoch{Keyset: k.ID, Number: int(k.Epoch), Attempt: int(k.Attempt)}
		entries[i] = serving.Entry{Epoch: epoch, State: k.Kind, Text: k.State}
	}
	r := serving.NewReport(n.Name, entries)
	r.Silent = n.Error != ""
	return r
}

// Members returns which members serve one of this node's epochs.
func (d Diagnosis) Members(k *admin.KeysetInfo) serving.Members {
	var reports []serving.Report
	for _, name := range k.Members {
		report := serving.Report{Node: name, Silent: true}
		if name == d.self.Node {
			report = d.self
		} else if i := slices.IndexFunc(d.others, func(r serving.Report) bool { return r.Node == name }); i >= 0 {
			report = d.others[i]
		}
		reports = append(reports, report)
	}
	return serving.Of(k.ServingEpoch(), reports)
}

// Holders returns those of the nodes that list a keyset, or have not responded. This node's own list of
// members would not do, since it may have missed a replacement.
func (d Diagnosis) Holders(keyset string, nodes []string) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return d.names[node] != nil && !d.names[node][keyset] })
}

// CompareEpochs returns the nodes that serve a later epoch or attempt of some keyset than this node
// has keys of, and those that have only an earlier one than this node serves. One member's word
// could lead an operator to its cluster file, so fewer than t are never ahead.
func (d Diagnosis) CompareEpochs() (ahead, behind []string) {
	for id, mine := range d.newest {
		var later []string
		for _, r := range d.others {
			switch theirs := newestHeld(r.Entries(id)); {
			case theirs.Epoch.Number == 0:
			case theirs.Epoch.After(mine.ServingEpoch()) && (theirs.State == keystate.Active || theirs.State == keystate.Disabled):
				later = append(later, r.Node)
			case mine.ServingEpoch().After(theirs.Epoch) && mine.Kind == keystate.Active:
				behind = append(behind, r.Node)
			}
		}
		if len(later) >= mine.T {
			ahead = append(ahead, later...)
		}
	}
	slices.Sort(ahead)
	slices.Sort(behind)
	return slices.Compact(ahead), slices.Compact(behind)
}

// newestHeld returns the last epoch of which another node has keys.
func newestHeld(entries []serving.Entry) (newest serving.Entry) {
	for _, e := range entries {
		held := admin.Held(admin.KeysetInfo{Kind: e.State}) || e.State == keystate.Disabled
		if held && e.Epoch.Number > newest.Epoch.Number {
			newest = e
		}
	}
	return newest
}
