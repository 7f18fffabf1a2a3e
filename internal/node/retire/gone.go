package retire

import (
	"math"
	"slices"

	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/node/usage"
	"github.com/tae/tae/protocol"
)

// An inventory can say that a store is gone. That gives up what its writers have written so far, and nothing later.
// Only the members that serve a write see it, so each leaves these writers out of its own responses.

// noteGone completes the update of a store.
func (s *remembered) noteGone(found storereport.Store, p pass) {
	known := s.GoneWrites
	s.Gone = found.Gone
	s.GoneWrites = nil
	if !found.Gone {
		return
	}

	s.needs = needs{From: math.MaxUint16} // so the entry may leave the inventory
	if p.trial || len(found.Writers) == 0 {
		return
	}
	s.GoneWrites = map[string]usage.Counter{}
	for _, writer := range found.Writers {
		writes, heard := known[writer]
		if !heard {
			writes = p.record.Writes(writer)
		}
		s.GoneWrites[writer] = writes
	}
}

// withoutGoneWriters returns a record in which the writers of gone stores are dismissed, unless they have written since.
func withoutGoneWriters(r usage.Record, stores []remembered) usage.Record {
	r.Dismissed = slices.Clone(r.Dismissed)
	for _, s := range stores {
		for writer, writes := range s.GoneWrites {
			if !r.Writes(writer).Exceeds(writes) {
				r.Dismissed = append(r.Dismissed, writer)
			}
		}
	}
	return r
}

// writersRecord returns the usage record from which this node takes a keyset's writers.
func (k *Keeper) writersRecord(keyset protocol.KeysetID) usage.Record {
	return withoutGoneWriters(k.Usage.Record(keyset), k.evidence.of(keyset).Stores)
}
