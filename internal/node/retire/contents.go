package retire

import (
	"cmp"
	"slices"
	"time"

	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/node/usage"
)

// This file tells the other members what this node last heard to be in each store. inuse.go judges
// their responses.

// maxListedStores bounds the stores in a listing.
const maxListedStores = 512

// A listedStore is a remembered store in a listing.
type listedStore struct {
	Reporter string    `json:"reporter"`
	Name     string    `json:"name"`
	Began    time.Time `json:"began"`
	needs
	// Lost is set while it looks unmounted, which a member that has seen only the last pass cannot know.
	Lost bool `json:"lost,omitempty"`
	// Vanished is set if it lost objects, even if it may be empty.
	Vanished bool      `json:"vanished,omitempty"`
	Contents []content `json:"contents,omitempty"`
}

// A content is what a store last had in one old epoch.
type content struct {
	Epoch   uint16 `json:"epoch"`
	Objects uint64 `json:"objects"`
	// Rotated is set if objects have left the epoch since, in a rotation that its reporter has not described.
	Rotated bool `json:"rotated,omitempty"`
}

func validStores(stores []listedStore) bool {
	invalid := func(s listedStore) bool {
		return storereport.CheckStoreName(s.Name) != nil || !areNames([]string{s.Reporter})
	}
	return len(stores) <= maxListedStores && !slices.ContainsFunc(stores, invalid)
}

// countByEpoch returns remembered.LastFound after a pass that began in an epoch.
func countByEpoch(found storereport.Store, epoch uint16) map[uint16]uint64 {
	counts := map[uint16]uint64{}
	for _, old := range found.OldEpochs(epoch) {
		counts[old] = max(found.LeftBehind, 1)
	}
	if found.Current > 0 {
		counts[epoch] = found.Current
	}
	if len(counts) == 0 {
		return nil // as it is read from the file
	}
	return counts
}

// objectsIn returns how many objects the store last had in an epoch, or 0 if it is not known to have any.
func (s *remembered) objectsIn(epoch uint16) uint64 {
	switch {
	case !s.includes(epoch):
		return 0
	case s.LastFound[epoch] > 0:
		return s.LastFound[epoch]
	case slices.Contains(s.Contains, epoch):
		return max(s.Objects, 1)
	case s.LastFound == nil && epoch == s.From: // a node up to 0.8.0 has kept only the sum
		return max(s.Objects, s.LostOwn)
	}
	return 0
}

// reported returns when the last pass over the store ended, or else the latest time before that.
func (s *remembered) reported() time.Time {
	if s.Reported.IsZero() {
		return s.Began
	}
	return s.Reported
}

// listStores describes the stores with regard to some old epochs. If there are too many, it
// prefers those that had objects in them, and one entry that may need every epoch stands for the rest.
func (e evidence) listStores(epochs []uint16, entries []usage.Entry) (list []listedStore) {
	if len(epochs) == 0 {
		return nil
	}
	rotations := e.unreportedRotations(entries)
	for _, s := range e.Stores {
		if s.Reporter == "" || s.abandoned() {
			continue // nothing is known of its objects
		}
		listed := listedStore{Reporter: s.Reporter, Name: s.Name, Began: s.Began, needs: s.needs, Lost: s.lost() > 0, Vanished: s.Vanished > 0}
		for _, epoch := range epochs {
			if objects := s.objectsIn(epoch); objects > 0 {
				rotated := rotations[epoch].After(s.reported()) || e.clearedByAnother(s, epoch)
				listed.Contents = append(listed.Contents, content{Epoch: epoch, Objects: objects, Rotated: rotated})
			}
		}
		list = append(list, listed)
	}
	slices.SortStableFunc(list, func(a, b listedStore) int { return cmp.Compare(len(b.Contents), len(a.Contents)) })
	if len(list) > maxListedStores {
		last := maxListedStores - 1
		list = append(list[:last], listedStore{Reporter: list[last].Reporter, Name: overflowStore})
	}
	return list
}

// clearedByAnother reports whether a later pass of another reporter found no object of an epoch in the
// store's place. That is no proof, since a clone has the same place.
func (e evidence) clearedByAnother(s remembered, epoch uint16) bool {
	if s.Place == "" || s.lost() > 0 {
		return false
	}
	return slices.ContainsFunc(e.Stores, func(other remembered) bool {
		samePlace := other.Place == s.Place && other.Reporter != s.Reporter
		return samePlace && other.Began.After(s.Began) && !other.includes(epoch)
	})
}

// unreportedRotations returns, by epoch, when objects were last rotated out of it other than in a
// pass. A pass reports what it has rotated, so its rotations say nothing about any other store.
func (e evidence) unreportedRotations(entries []usage.Entry) map[uint16]time.Time {
	lastReport := map[string]time.Time{} // by reporter and worker
	for _, s := range e.Stores {
		for _, client := range append([]string{s.Reporter}, e.Inventories[s.Reporter].Workers...) {
			if s.reported().After(lastReport[client]) {
				lastReport[client] = s.reported()
			}
		}
	}
	rotations := map[uint16]time.Time{}
	for _, entry := range entries {
		if last := entry.RotatedOut.Last; last.After(lastReport[entry.Client]) && last.After(rotations[entry.Epoch]) {
			rotations[entry.Epoch] = last
		}
	}
	return rotations
}
