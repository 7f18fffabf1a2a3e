package serving

import (
	"slices"

	"github.com/tae/tae/internal/cluster/keystate"
)

// A State is the state of a keyset as one client sees it (docs/spec/tenants.md). The names are part
// of the JSON output. No request depends on it: refused requests are what holds a mistaken deletion.
type State string

// The states, in the order in which Judge tries them.
const (
	StateActive   State = "active"
	StateDeleted  State = "deleted"
	StateUnknown  State = "unknown"
	StateDisabled State = "disabled"
	StateDenied   State = "denied"
	StateNoQuorum State = "no quorum"
)

// Withdrawn reports whether operators have taken the keyset from the client, or never made it. Its
// requests then fail, but not because of an outage.
func (s State) Withdrawn() bool { return s != StateActive && s != StateNoQuorum }

// Facts are what a client knows about one keyset.
type Facts struct {
	// Keyset is what the keyset's entries have as Epoch.Keyset.
	Keyset string
	// Certified says that the client has accepted a certificate, which gives T and the members.
	// Otherwise all nodes count as members, and T is the lowest threshold that the client assumes.
	Certified bool
	T         int
	Reports   []Report // one for each member
}

// A Verdict is the state of a keyset, with what each member has said.
type Verdict struct {
	State   State
	Members Members
	T       int

	// Destroyed has the epochs that a decisive number of members have destroyed, and Closed those
	// that as many have closed or destroyed. Both are ascending.
	Closed, Destroyed []int
}

// Judge returns the state of a keyset. With at most t-1 faulty members, every state but
// StateNoQuorum has an honest witness, and t honest members that serve an epoch give StateActive.
func Judge(f Facts) Verdict {
	v := Verdict{T: f.T, Members: Of(Current(f.Keyset, f.Reports), f.Reports)}
	if !f.Certified {
		v.T = statedThreshold(f)
	}
	for i, r := range f.Reports {
		if v.Members[i].Reason == Waiting {
			v.Members[i].Reason = whyWaiting(r.states(f.Keyset))
		}
	}
	count, decisive := v.Members.Count, Decisive(len(f.Reports), v.T)
	switch {
	case f.Certified && count(Serves) >= v.T:
		v.State = StateActive
	case v.Members.Deleted(v.T) && count(Serves)+count(Silent) < v.T:
		v.State = StateDeleted
	case !f.Certified && count(Missing) >= decisive:
		v.State = StateUnknown
	case v.Members.Disabled(v.T):
		v.State = StateDisabled
	case count(Denied)+count(Disabled)+count(Deleted) >= decisive:
		v.State = StateDenied
	default:
		v.State = StateNoQuorum
	}
	v.Destroyed = epochsIn(f, decisive, keystate.DestroyedHere, keystate.Destroyed)
	v.Closed = epochsIn(f, decisive, keystate.Closed, keystate.DestroyedHere, keystate.Destroyed)
	return v
}

// Withdrawn reports whether the keyset says nothing about the cluster's health.
func (v Verdict) Withdrawn() bool { return v.State.Withdrawn() || v.WithdrawnByMembers() }

// WithdrawnByMembers reports whether t members have disabled or deleted the keyset.
func (v Verdict) WithdrawnByMembers() bool { return v.Members.Withdrawn(v.T) }

// BeingCreated reports whether the keyset's first keys are on their way to a quorum.
func (v Verdict) BeingCreated() bool {
	generating := v.Members.Count(Generating)
	return generating > 0 && generating+v.Members.Count(Serves) >= v.T
}

// IsDeleted reports whether the states of a keyset's entries say that the node has deleted it.
func IsDeleted(states []keystate.State) (deleted bool) {
	for _, s := range states {
		switch {
		case isErased(s):
			deleted = true
		case !withoutKeys(s):
			return false
		}
	}
	return deleted
}

func isErased(s keystate.State) bool {
	return s == keystate.DestroyedHere || s == keystate.Destroyed || s == keystate.Deleted
}

// withoutKeys reports whether an entry is of an attempt that the node has not joined or has aborted, or
// of a repair that has found nothing.
func withoutKeys(s keystate.State) bool {
	return s == keystate.Proposed || s == keystate.NothingToRepair || s.Aborted()
}

func (r Report) states(keyset string) (states []keystate.State) {
	for _, e := range r.entries[keyset] {
		states = append(states, e.State)
	}
	return states
}

// whyWaiting refines the reason Waiting, given the states of all of a member's entries.
func whyWaiting(states []keystate.State) Reason {
	states = slices.DeleteFunc(states, withoutKeys)
	switch {
	case len(states) == 0:
		return Missing
	case len(states) == 1 && states[0].Generating():
		return Generating
	}
	return Waiting
}

// statedThreshold returns the highest threshold that f.T members state, and at least f.T. Fewer
// members can neither raise nor lower it.
func statedThreshold(f Facts) int {
	var stated []int
	for _, r := range f.Reports {
		highest := f.T
		for _, e := range r.entries[f.Keyset] {
			highest = max(highest, e.T)
		}
		stated = append(stated, highest)
	}
	if len(stated) < f.T {
		return f.T
	}
	slices.Sort(stated)
	return stated[len(stated)-f.T]
}

// epochsIn returns the epochs that at least need members report in one of these states.
func epochsIn(f Facts, need int, states ...keystate.State) (epochs []int) {
	votes := map[int]int{}
	for _, r := range f.Reports {
		voted := map[int]bool{}
		for _, e := range r.entries[f.Keyset] {
			number := e.Epoch.Number
			if voted[number] || !slices.Contains(states, e.State) {
				continue
			}
			voted[number] = true
			if votes[number]++; votes[number] == need {
				epochs = append(epochs, number)
			}
		}
	}
	slices.Sort(epochs)
	return epochs
}
