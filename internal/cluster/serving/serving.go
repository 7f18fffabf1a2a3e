// Package serving decides which members serve an epoch, and the state of a keyset, from what the nodes
// report about themselves. Reports are not signed: the result is for health checks, never for trust.
package serving

import (
	"cmp"
	"slices"

	"github.com/tae/tae/internal/cluster/keystate"
)

// An Epoch identifies one sharing of an epoch's keys. Shares of different attempts do not combine.
type Epoch struct {
	Keyset          string // the ID
	Number, Attempt int
}

// After reports whether e is a later epoch than the other, or a later attempt at the same.
func (e Epoch) After(other Epoch) bool {
	return cmp.Or(cmp.Compare(e.Number, other.Number), cmp.Compare(e.Attempt, other.Attempt)) > 0
}

// An Entry is the state of an epoch at one node.
type Entry struct {
	Epoch Epoch
	State keystate.State
	Text  string // the state in the node's words
	T     int    // the threshold that the node states, or 0
}

// A Report is the status of one node.
type Report struct {
	Node   string
	Silent bool // it did not respond

	entries map[string][]Entry // by keyset
}

// NewReport returns the report of a node whose status has these entries. They may be in any order, but it
// copies none if those of each keyset are adjacent. The caller must not modify them afterwards.
func NewReport(node string, entries []Entry) Report {
	r := Report{Node: node, entries: make(map[string][]Entry, len(entries)/2)}
	for len(entries) > 0 {
		keyset := entries[0].Epoch.Keyset
		end := 1
		for end < len(entries) && entries[end].Epoch.Keyset == keyset {
			end++
		}
		run := slices.Clip(entries[:end])
		if earlier := r.entries[keyset]; earlier != nil {
			run = append(earlier, run...)
		}
		r.entries[keyset] = run
		entries = entries[end:]
	}
	return r
}

// Entries returns what the node says about a keyset. The caller must not modify it.
func (r Report) Entries(keyset string) []Entry { return r.entries[keyset] }

// A Reason says why a node does not serve an epoch, or that it does.
type Reason uint8

// The reasons. If several apply to a node, the first counts.
const (
	Serves     Reason = iota
	Silent            // it did not respond
	OtherEpoch        // it serves another epoch or attempt as the active one
	Disabled          // its operator has disabled the keyset
	Denied            // it hides the keyset from the client that asked
	Left              // it is no longer a member
	Stalled           // its files are damaged, or it refuses to serve them
	Waiting           // it is starting, or has yet to complete an epoch
	Missing           // it does not know the keyset
	Deleted           // it has deleted the keyset

	Generating // it takes part in the keyset's first key generation; only Judge tells that from Waiting
)

// A Member is the verdict on one node.
type Member struct {
	Node   string
	Reason Reason
	Text   string // of the entry that decided, if any
}

// Members has one verdict for each report, in the same order.
type Members []Member

// Count returns the number of members with a reason.
func (list Members) Count(reason Reason) (count int) {
	for _, m := range list {
		if m.Reason == reason {
			count++
		}
	}
	return count
}

// With returns the names of the members that have one of the reasons.
func (list Members) With(reasons ...Reason) (names []string) {
	for _, m := range list {
		if slices.Contains(reasons, m.Reason) {
			names = append(names, m.Node)
		}
	}
	return names
}

// Absent returns the names of the members that do not serve the epoch.
func (list Members) Absent() (names []string) {
	for _, m := range list {
		if m.Reason != Serves {
			names = append(names, m.Node)
		}
	}
	return names
}

// Of returns which nodes serve an epoch as the active one, and why the others do not. A caller
// that knows the keyset's members passes only their reports.
func Of(epoch Epoch, reports []Report) Members {
	list := make(Members, len(reports))
	for i, r := range reports {
		m := Member{Node: r.Node, Reason: Missing}
		if r.Silent {
			m.Reason = Silent
		}
		entries := r.entries[epoch.Keyset]
		damaged := latestDamaged(entries)
		for _, e := range entries {
			if e.State == keystate.Active && damaged != nil && damaged.Epoch.After(e.Epoch) {
				continue // the damaged file may hold the epoch that is really active
			}
			if reason := reasonOf(e, epoch); reason <= m.Reason {
				m.Reason = reason
				m.Text = e.Text
			}
		}
		if m.Reason == Waiting && IsDeleted(r.states(epoch.Keyset)) {
			m.Reason = Deleted
		}
		list[i] = m
	}
	return list
}

func latestDamaged(entries []Entry) (latest *Entry) {
	for i, e := range entries {
		if e.State == keystate.Damaged && (latest == nil || e.Epoch.After(latest.Epoch)) {
			latest = &entries[i]
		}
	}
	return latest
}

// reasonOf returns what one entry says about the service of an epoch.
func reasonOf(e Entry, epoch Epoch) Reason {
	switch e.State {
	case keystate.Active:
		if e.Epoch != epoch {
			return OtherEpoch
		}
		return Serves
	case keystate.Disabled:
		return Disabled
	case keystate.Denied:
		return Denied
	case keystate.Left:
		return Left
	case keystate.NotServed, keystate.Damaged:
		return Stalled
	}
	return Waiting
}

// Current returns the epoch of a keyset that the most nodes serve, and of several the latest.
// Its number is 0 if no node reports an active one.
func Current(keyset string, reports []Report) Epoch {
	current := Epoch{Keyset: keyset}
	most := 0
	for _, r := range reports {
		// One candidate per node bounds the work that a Byzantine node can cause.
		entries := r.entries[keyset]
		i := slices.IndexFunc(entries, func(e Entry) bool { return e.State == keystate.Active })
		if i < 0 || entries[i].Epoch == current {
			continue
		}
		epoch := entries[i].Epoch
		count := Of(epoch, reports).Count(Serves)
		if count > most || count == most && epoch.After(current) {
			current = epoch
			most = count
		}
	}
	return current
}
