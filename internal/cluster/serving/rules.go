package serving

import (
	"slices"

	"github.com/tae/tae/internal/cluster/keystate"
)

// These rules say when members have disabled or deleted a keyset. Their thresholds differ on purpose.

// Decisive returns how many of n members must say that a keyset is disabled or deleted: so many
// that no quorum remains, and that one of them is honest.
func Decisive(n, t int) int { return max(t, n-t+1) }

// Withdrawn reports whether t members have disabled or deleted the keyset. One of them is honest, so
// the loss of its quorum is no outage. The others may still serve it.
func (list Members) Withdrawn(t int) bool {
	return list.Count(Disabled)+list.Count(Deleted) >= max(t, 1)
}

// WithdrawnFrom is Withdrawn for a node that still has keys of the keyset. If those are leftover, one deletion
// suffices, since the other members may have been replaced, or restored like that node.
func (list Members) WithdrawnFrom(t int, leftover bool) bool {
	return list.Withdrawn(t) || leftover && list.Deleted(1)
}

// Stopped reports whether so many of n members have done so that no quorum remains. They may all be faulty.
func (list Members) Stopped(n, t int) bool { return list.Withdrawn(n - t + 1) }

// Disabled reports whether the keyset is both withdrawn and stopped. The list must have all members.
func (list Members) Disabled(t int) bool { return list.Withdrawn(Decisive(len(list), t)) }

// Deleted reports whether t members have deleted the keyset.
func (list Members) Deleted(t int) bool { return list.Count(Deleted) >= max(t, 1) }

// Erased reports whether every node has deleted a keyset. One report less would not do: that node
// and t-1 faulty ones may still hold the keys.
func Erased(keyset string, all []Report) bool {
	return Of(Epoch{Keyset: keyset}, all).Deleted(len(all))
}

// Ended reports whether so many nodes have deleted a keyset, or aborted its creation. Some of them may
// still have keys of a superseded epoch, so it must decide no erasure.
func Ended(keyset string, reports []Report, need int) bool {
	remains := func(s keystate.State) bool { return !isErased(s) && s != keystate.Superseded && !s.Aborted() }
	for _, r := range reports {
		if states := r.states(keyset); IsDeleted(states) || len(states) > 0 && !slices.ContainsFunc(states, remains) {
			need--
		}
	}
	return need <= 0
}

// WithdrawnNames returns the withdrawn keysets, for a caller without certificates. It takes the highest
// threshold that any node states, and at least 2, so that a faulty one cannot lower it. The reports must
// identify keysets by name, or that node could pass off a keyset as one that the others have erased.
func WithdrawnNames(reports []Report) map[string]bool {
	thresholds := map[string]int{}
	for _, r := range reports {
		for name, entries := range r.entries {
			t := max(thresholds[name], 2)
			for _, e := range entries {
				if e.State.InUse() {
					t = max(t, e.T)
				}
			}
			thresholds[name] = t
		}
	}
	withdrawn := map[string]bool{}
	for name, t := range thresholds {
		if Of(Epoch{Keyset: name}, reports).Withdrawn(t) {
			withdrawn[name] = true
		}
	}
	return withdrawn
}
