package former

import (
	"slices"

	"github.com/tae/tae/internal/node/lifecycle"
	"github.com/tae/tae/protocol/keygen"
)

// earliestKept returns the earliest epoch of which a node was a member and has signed no destroy
// statement, or 0 if the attempts show none.
func earliestKept(attempts []*lifecycle.Attempt, key [32]byte) uint16 {
	var had, destroyed []uint16
	for _, a := range attempts {
		index := a.Terms.Position(key)
		completed := a.Phase == keygen.Complete || a.Phase == keygen.Destroyed
		if index == 0 || !completed {
			continue
		}
		had = append(had, a.Epoch)
		if slices.Contains(a.DestroyedBy, index) {
			destroyed = append(destroyed, a.Epoch)
		}
	}
	kept := slices.DeleteFunc(had, func(epoch uint16) bool { return slices.Contains(destroyed, epoch) })
	if len(kept) == 0 {
		return 0
	}
	return slices.Min(kept)
}

// leftWith reports whether the member's disk may have had an epoch when it left.
func (m Member) leftWith(epoch uint16) bool { return m.Earliest <= epoch && m.includes(epoch) }

// decryptsWith returns the other blocked former members whose disks, with that of n, have t different
// shares of one epoch. Only a block says that a disk may be in the wrong hands.
func (r Record) decryptsWith(f Facts, n Node) (names []string) {
	blocked := slices.DeleteFunc(slices.Clone(r.historyOf(f.Terms).Former), func(m Member) bool { return !slices.Contains(f.Blocked, [32]byte(m.Key)) })
	for _, first := range blocked { // ranges of epochs that overlap all contain the last epoch of one
		holders := slices.DeleteFunc(slices.Clone(blocked), func(m Member) bool { return !m.leftWith(first.Epoch) })
		among := slices.ContainsFunc(holders, func(m Member) bool { return m.Key == n.Key })
		if !among || distinctShares(holders) < f.Terms.T {
			continue
		}
		for _, m := range holders {
			if m.Key != n.Key {
				names = append(names, m.Name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func distinctShares(holders []Member) (count int) {
	seen := map[int]bool{}
	for _, m := range holders {
		if m.Index == 0 || !seen[m.Index] {
			count++
		}
		seen[m.Index] = true
	}
	return count
}
