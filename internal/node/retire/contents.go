package retire

import (
	"maps"
	"slices"
	"time"

	"github.com/tae/tae/internal/cluster/storereport"
)

// This file tells the other members what this node has heard from the reporters. inuse.go judges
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
	Vanished bool     `json:"vanished,omitempty"`
	Expiring []uint16 `json:"expiring_epochs,omitempty"`
}

// A listedInventory names the clients that a reporter's last report accounts for.
type listedInventory struct {
	Clients []string `json:"clients,omitempty"`
	// Before is the epoch from which on the report says nothing, since later writes may have gone there.
	Before uint16 `json:"before_epoch"`
}

// covers reports whether a pass has dealt with an epoch after its last write.
func (l *listing) covers(epoch uint16) bool {
	return slices.ContainsFunc(l.Inventories, func(inv listedInventory) bool { return epoch < inv.Before })
}

// coversWriter is covers for a pass whose inventory has the writer.
func (l *listing) coversWriter(epoch uint16, writer string) bool {
	return slices.ContainsFunc(l.Inventories, func(inv listedInventory) bool {
		return epoch < inv.Before && slices.Contains(inv.Clients, writer)
	})
}

func validStores(stores []listedStore) bool {
	invalid := func(s listedStore) bool {
		return storereport.CheckStoreName(s.Name) != nil || !areNames([]string{s.Reporter})
	}
	return len(stores) <= maxListedStores && !slices.ContainsFunc(stores, invalid)
}

// listStores describes the stores. If there are too many, it prefers those that may need one of the epochs, and
// one entry stands for the rest.
func (e evidence) listStores(epochs []uint16) []listedStore {
	if len(epochs) == 0 {
		return nil
	}
	var needing, clean []listedStore
	for _, s := range e.Stores {
		if s.Reporter == "" || s.abandoned() {
			continue // nothing is known of its objects
		}
		listed := listedStore{Reporter: s.Reporter, Name: s.Name, Began: s.Began, needs: e.needsOf(s), Lost: s.lost() > 0, Vanished: s.Vanished > 0 && !s.Gone}
		listed.Expiring = s.Expiring
		if slices.ContainsFunc(epochs, listed.includes) {
			needing = append(needing, listed)
		} else {
			clean = append(clean, listed)
		}
	}

	list := slices.Concat(needing, clean)
	if len(list) <= maxListedStores {
		return list
	}
	last := maxListedStores - 1
	rest := listedStore{Reporter: list[last].Reporter, Name: overflowStore, needs: list[last].needs}
	for _, s := range list[last:] {
		rest.needs = rest.union(s.needs)
	}
	return append(list[:last], rest)
}

// needsOf returns what a store needs by the last pass over its place, which another reporter may have made.
// Otherwise one trial of an inventory would keep every later epoch.
func (e evidence) needsOf(s remembered) needs {
	if s.Place == "" || s.lost() > 0 {
		return s.needs
	}
	latest := s
	for _, other := range e.Stores {
		clean := other.Gone || other.Verdict == storereport.Clean && !other.Missing
		if clean && other.Place == s.Place && other.Began.After(latest.Began) {
			latest = other
		}
	}
	return latest.needs
}

// listInventories returns the inventories with a remembered store, and all clients that have rotated in a pass.
func (e evidence) listInventories() (list []listedInventory, rotators []string) {
	before := map[string]uint16{} // by reporter
	for _, s := range e.Stores {
		earliest, known := before[s.Reporter]
		if !s.Missing && (!known || s.allFrom() < earliest) {
			before[s.Reporter] = s.allFrom()
		}
	}

	for _, reporter := range slices.Sorted(maps.Keys(e.Inventories)) {
		inv := e.Inventories[reporter]
		rotators = slices.Concat(rotators, []string{reporter}, inv.Workers)
		if before[reporter] > 0 {
			list = append(list, listedInventory{Clients: sortedSet(slices.Concat(inv.Writers, inv.Transient)), Before: before[reporter]})
		}
	}
	return list, sortedSet(rotators)
}
