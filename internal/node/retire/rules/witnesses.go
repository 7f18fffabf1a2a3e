package rules

import "strings"

// Witnessed reports whether the responses together show every write in the epoch. A witness has been a member
// with the same usage record, at the same n and t, since it generated that epoch or an earlier one. Each write
// has reached t of the n members, so it has reached one of any n-t+1 witnesses.
func (f Facts) Witnessed() bool {
	witnesses := f.count(func(m Member) bool { return m.Witness })
	return f.N > 0 && witnesses > f.N-f.T
}

// WritersKnown reports whether n-t+1 responding members are witnesses of the epoch or cover it. Otherwise a
// writer may have used only the t others.
func (f Facts) WritersKnown() bool {
	return f.count(func(m Member) bool { return m.Witness || m.Covers }) > f.N-f.T
}

// Uncovered returns the responding members that are no witnesses of the epoch, and do not cover it.
func (f Facts) Uncovered() (names []string) {
	for _, m := range f.Members {
		if m.Err == nil && !m.Witness && !m.Covers {
			names = append(names, m.Name)
		}
	}
	return names
}

// CoveredByWitnesses reports whether the epoch needs no acknowledgement of the records that lack some of it.
func (f Facts) CoveredByWitnesses() bool { return f.recallable() && f.Witnessed() }

// recallable reports whether every member says that it would archive the epoch. Only then do the nodes settle
// anything by themselves, since a recall can undo a wrong destruction.
func (f Facts) recallable() bool {
	return f.N > 0 && f.count(func(m Member) bool { return m.Archives }) == f.N
}

// awaitedArchives returns a clause that names the members for whose backups the witnesses do not count, if any.
func (f Facts) awaitedArchives() string {
	var names []string
	for _, m := range f.Members {
		if m.Err == nil && !m.Archives {
			names = append(names, m.Name)
		}
	}
	if len(names) == 0 || !f.Witnessed() {
		return ""
	}
	return "; the other records suffice once the backup key is confirmed on " + strings.Join(names, ", ")
}

// count returns how many of the responding members meet a condition.
func (f Facts) count(meets func(Member) bool) (count int) {
	for _, m := range f.Members {
		if m.Err == nil && meets(m) {
			count++
		}
	}
	return count
}
