package keysets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// A Holding is what this node has of a keyset of which it is a member.
type Holding struct {
	Terms     *protocol.Terms // the newest; must not be modified
	Retired   map[uint16]Retired
	Destroyed []uint16 // by all members
	Erased    []uint16 // here
	Deleted   bool     // the newest epoch is erased too
}

// Retired describes a retired epoch whose keys this node holds.
type Retired struct {
	Closed bool
	Follow bool // auto_accept would destroy it, since t members have
}

// Holdings describes all keysets of which this node is a member.
func (m *Manager) Holdings() (list []Holding) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for keyset := range m.table.byKeyset {
		if h, ok := m.holding(keyset); ok {
			list = append(list, h)
		}
	}
	return list
}

// Holding describes one of them.
func (m *Manager) Holding(keyset protocol.KeysetID) (Holding, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.holding(keyset)
}

func (m *Manager) holding(keyset protocol.KeysetID) (Holding, bool) {
	last := m.table.newestOrTombstone(keyset)
	if last == nil || last.attempt.Phase() == keygen.Left {
		return Holding{}, false
	}
	h := Holding{Terms: last.attempt.Terms(), Retired: map[uint16]Retired{}, Deleted: last.attempt.Phase() == keygen.Destroyed}
	for id, c := range m.table.byKeyset[keyset] {
		switch phase := c.attempt.Phase(); {
		case phase == keygen.Complete && id.Epoch < h.Terms.Epoch:
			h.Retired[id.Epoch] = Retired{Closed: m.table.index[id].Closed, Follow: m.followsOthers(id)}
		case phase == keygen.Destroyed:
			h.Erased = append(h.Erased, id.Epoch)
			if !c.running() {
				h.Destroyed = append(h.Destroyed, id.Epoch)
			}
		}
	}
	// An aborted attempt can have the number of a live epoch.
	h.Destroyed = slices.DeleteFunc(h.Destroyed, func(epoch uint16) bool {
		_, retired := h.Retired[epoch]
		return retired || epoch == h.Terms.Epoch && !h.Deleted
	})
	return h, true
}

// newestOrTombstone is newest, or for a deleted keyset its last epoch.
func (tb *table) newestOrTombstone(keyset protocol.KeysetID) (last *ceremony) {
	if last = tb.newest(keyset); last != nil {
		return last
	}
	for id, c := range tb.byKeyset[keyset] {
		if c.attempt.Phase() == keygen.Destroyed && (last == nil || later(id, last.attempt.Terms())) {
			last = c
		}
	}
	if last == nil || tb.lost(keyset) { // the active epoch is damaged, not destroyed
		return nil
	}
	return last
}

func (tb *table) deleted(keyset protocol.KeysetID) bool {
	last := tb.newestOrTombstone(keyset)
	return last != nil && last.attempt.Phase() == keygen.Destroyed
}

// Delete erases this node's keys of every epoch. The destroyed attempts stay as a tombstone:
// they keep the name taken and keep answering with their destroy statements.
func (m *Manager) Delete(keyset protocol.KeysetID) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	attempts, newest := m.table.byKeyset[keyset], m.table.newest(keyset)
	if newest == nil && m.table.deleted(keyset) {
		return nil
	}
	if newest == nil || m.table.anyDamaged(newest.attempt.Terms().Name) {
		return errors.New("a damaged file may still hold keys; run `tae-node keyset repair` first")
	}
	active := keygen.IDOf(newest.attempt.Terms())
	var ids []keygen.ID
	for _, id := range slices.SortedFunc(maps.Keys(attempts), func(a, b keygen.ID) int { return cmp.Compare(a.Epoch, b.Epoch) }) {
		switch c := attempts[id]; {
		case c == newest, c.attempt.Phase() == keygen.Destroyed:
		case c.running() && !c.over():
			return fmt.Errorf("%w: a change of the keyset is in progress; finish it, or run `tae-node keyset abort %s`", admin.ErrUsage, c.attempt.Terms().Name)
		case c.attempt.Phase() == keygen.Complete, c.attempt.GivenUp() && c.attempt.Holds():
			ids = append(ids, id)
		}
	}
	// The active epoch goes last. After a crash, an earlier one would take its place.
	for _, id := range append(ids, active) {
		if attempts[id].attempt.Phase() == keygen.Destroyed {
			continue // together with another generation of its epoch
		}
		if err := m.destroy(id); err != nil {
			return err
		}
	}
	m.cfg.OnEvent("deleted", newest.attempt.Terms().Name, 0)
	return nil
}

// Ask sends a request to the node with this key and returns the body of its response.
func (m *Manager) Ask(ctx context.Context, member [32]byte, req []byte) ([]byte, error) {
	t := m.transport.Load()
	if t == nil {
		return nil, errors.New("this node is starting")
	}
	return peer.Ask(ctx, *t, m.roster.PlaceOf(member), req)
}

// NodeName returns the name of the node with this key, for people.
func (m *Manager) NodeName(member [32]byte) string { return m.roster.KeyName(member) }
