package retire

import (
	"cmp"
	"encoding/hex"
	"slices"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/node/policy"
	"github.com/tae/tae/protocol"
)

// An inventory is what a node remembers of a reporter's reports, apart from the stores.
type inventory struct {
	File      string   `json:"file,omitempty"`
	Epoch     uint16   `json:"epoch,omitempty"` // in which the last pass began
	Writers   []string `json:"writers,omitempty"`
	Transient []string `json:"transient,omitempty"`
	// Workers has those of all reports, since usage records keep their rotations for good.
	Workers []string `json:"workers,omitempty"`
	// Expiries has, by epoch, the first date of expiry that was reported, in Unix milliseconds. The map is replaced,
	// never modified.
	Expiries map[uint16]int64 `json:"expiries_ms,omitempty"`
}

// after returns the inventory after a report.
func (inv inventory) after(p pass, gate *policy.Gate) inventory {
	r := p.Report
	var writers []string
	for _, s := range r.Stores {
		if !s.Gone && !p.ignores(s) {
			writers = append(writers, s.Writers...)
		}
	}
	workers := slices.Clone(inv.Workers)
	for _, text := range r.Workers {
		key, _ := hex.DecodeString(text) // storereport.Parse has checked it
		if name, ok := gate.Client(protocol.Caller{Key: protocol.ClientKey(key)}); ok {
			workers = append(workers, name)
		}
	}
	return inventory{
		File: r.Inventory, Epoch: r.Epoch, Writers: sortedSet(writers), Transient: sortedSet(r.Transient),
		Workers: sortedSet(workers), Expiries: inv.expiriesAfter(p),
	}
}

// file returns the path for the commands that nodes print.
func (inv inventory) file() string { return cmp.Or(inv.File, "stores.yaml") }

func (inv inventory) valid() bool {
	return storereport.IsRemark(inv.File) && areNames(slices.Concat(inv.Writers, inv.Transient, inv.Workers))
}

// workers returns the clients that have rotated for the queue of a reporter.
func (k *Keeper) workers(keyset protocol.KeysetID) (names []string) {
	inventories := k.evidence.of(keyset).Inventories
	for _, reporter := range k.reporters(keyset) {
		names = append(names, inventories[reporter].Workers...)
	}
	return sortedSet(names)
}

// inventoryRotators returns the clients whose rotations do not make them writers.
func (k *Keeper) inventoryRotators(keyset protocol.KeysetID) []string {
	return slices.Concat(k.reporters(keyset), k.workers(keyset))
}

// transient reports whether a reporter lists the client as transient, and none as a writer.
func (k *Keeper) transient(keyset protocol.KeysetID, client string) bool {
	inventories := k.evidence.of(keyset).Inventories
	listed := false
	for _, reporter := range k.reporters(keyset) {
		if slices.Contains(inventories[reporter].Writers, client) {
			return false
		}
		listed = listed || slices.Contains(inventories[reporter].Transient, client)
	}
	return listed
}

func sortedSet[T cmp.Ordered](values []T) []T {
	return slices.Compact(slices.Sorted(slices.Values(values)))
}

func areNames(names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return config.CheckName(name) != nil })
}
