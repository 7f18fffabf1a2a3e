package retire

import (
	"cmp"
	"slices"

	"github.com/tae/tae/internal/cluster/storereport"
)

// This file decides which remembered store a reported one is, and whether it looks unmounted.

// sharedPlaces returns the fingerprints that identify no store: those of two stores of the report,
// as clones of a disk or a database have, and those of two remembered stores, since only one of
// the clones may be mounted now.
func sharedPlaces(before []remembered, p pass) map[string]bool {
	reported, known, shared := map[string]int{}, map[string]int{}, map[string]bool{}
	for _, found := range p.Stores {
		reported[found.Place]++
	}
	for _, s := range before {
		if s.Reporter == p.Reporter {
			known[cmp.Or(s.Shared, s.LostAt, s.Place)]++
		}
	}
	for place, stores := range reported {
		shared[place] = stores > 1 || known[place] > 1
	}
	return shared
}

// placeOf returns the fingerprint that identifies a reported store, or "".
func (p pass) placeOf(found storereport.Store) string {
	if p.shared[found.Place] {
		return ""
	}
	return found.Place
}

// find returns the index of a remembered store in the report, or -1. Its name counts only if its
// place is not reported, and the store of that name is not known to be another one.
func (p pass) find(s remembered, taken []bool) int {
	if i := p.atPlaceOf(s); i >= 0 || s.Reporter != p.Reporter {
		return i
	}
	i := slices.IndexFunc(p.Stores, func(found storereport.Store) bool { return found.Name == s.Name })
	counted := s.Place != "" || s.Objects > 0 // otherwise it may be that store, renamed while it failed
	if i >= 0 && taken[i] && counted {
		return -1
	}
	return i
}

// atPlaceOf returns the index of the reported store that has a remembered one's place, or -1.
func (p pass) atPlaceOf(s remembered) int {
	at := -1
	for i, found := range p.Stores {
		place := p.placeOf(found)
		samePlace := place != "" && (place == s.Place || place == s.LostAt)
		if s.Reporter == p.Reporter && samePlace && (at < 0 || found.Name == s.Name) {
			at = i
		}
	}
	return at
}

// lost returns how many objects have vanished and not returned.
func (s *remembered) lost() uint64 { return max(s.Lost, s.LostOwn) }

// recount looks for an unmounted disk: a store that has lost most of its objects, and is not known
// to be in the same place. It compares both the sum over all keysets and the count of this one,
// which may have a disk of its own. place is the fingerprint that identifies the store, or "".
func (s *remembered) recount(found storereport.Store, place string) {
	objects := found.Current + found.LeftBehind
	objects -= min(objects, found.Incidental)
	placed := s.Place != "" && place != ""
	own := change{before: s.Objects, now: objects}
	sum := own
	if placed {
		sum = change{before: s.Total, now: found.Total}
	}
	rise := sum.rise()
	if s.Lost > 0 && s.LostAt == "" { // the loss was counted for this keyset alone
		rise = own.rise()
	}
	stayed := placed && place == s.Place
	s.noteVanished(own, place, stayed)
	intact := s.lost() == 0
	// Only the former place or a sudden rise shows the objects' return, since a writer that goes
	// on filling a bare mount point reaches the old count too.
	returned := place != "" && place == s.LostAt
	if returned || !found.Steady {
		s.Lost, s.LostOwn = 0, 0
	} else {
		s.Lost = lossAfter(s.Lost, rise, sum, stayed)
		s.LostOwn = lossAfter(s.LostOwn, own.rise(), own, stayed)
	}
	switch {
	case s.lost() == 0:
		s.LostAt = ""
	case intact && placed:
		s.LostAt = s.Place
	}
	switch {
	case place != found.Place:
		s.Shared = found.Place
	case place != "" && s.lost() == 0: // it has a place of its own now
		s.Shared = ""
	}
	s.Objects, s.Place, s.Total = objects, place, found.Total
}

// noteVanished remembers a loss even if the inventory excuses it. A store that may be empty looks
// the same when it is unmounted, which must not hold up every destruction, but matters to a deletion.
func (s *remembered) noteVanished(own change, place string, stayed bool) {
	before := s.Vanished
	s.Vanished = lossAfter(before, own.rise(), own, stayed)
	returned := place != "" && place == s.VanishedAt
	switch {
	case returned, s.Vanished == 0:
		s.Vanished, s.VanishedAt = 0, ""
	case before == 0:
		s.VanishedAt = s.Place
	}
}

// A change is a count in two successive passes.
type change struct{ before, now uint64 }

func (c change) rise() uint64 { return c.now - min(c.now, c.before) }

func (c change) fall() uint64 { return c.before - min(c.now, c.before) }

// lossAfter returns how many objects are lost after a change. A store that has stayed in its place
// may be drained.
func lossAfter(lost, rise uint64, c change, stayed bool) uint64 {
	switch {
	case lost > 0 && rise > lost/2:
		return 0
	case !stayed && c.fall() > c.now:
		return max(lost, c.fall())
	}
	return lost
}
