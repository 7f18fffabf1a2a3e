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
	// Before is the epoch in which its pass began. It says nothing of that one, to which later writes may have gone.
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
		listed := listedStore{Reporter: s.Reporter, Name: s.Name, Began: s.Began, needs: s.needs, Lost: s.lost() > 0, Vanished: s.Vanished > 0 && !s.Gone}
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

// listInventories returns what the reporters' last reports account for, and all clients that have rotated in a pass.
func (e evidence) listInventories() (list []listedInventory, rotators []string) {
	for _, reporter := range slices.Sorted(maps.Keys(e.Inventories)) {
		inv := e.Inventories[reporter]
		list = append(list, listedInventory{Clients: sortedSet(slices.Concat(inv.Writers, inv.Transient)), Before: inv.Epoch})
		rotators = slices.Concat(rotators, []string{reporter}, inv.Workers)
	}
	return list, sortedSet(rotators)
}
