package keysets

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tae/tae/internal/node/lifecycle"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// Blocked returns the keys of the nodes that the operator has blocked.
func (m *Manager) Blocked() [][32]byte {
	return locked(&m.mu, func() [][32]byte { return slices.Clone(m.table.blocked) })
}

// Block keeps this node out of all further ceremonies that include another. Closing its
// connections is for the caller. If the block cannot be stored, it still lasts until a restart.
func (m *Manager) Block(key [32]byte) error {
	if key == m.roster.OwnKey() {
		return refusal("%s is this node; run the command on the others", m.roster.KeyName(key))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if !slices.Contains(m.table.blocked, key) {
		m.table.blocked = append(m.table.blocked, key)
	}
	err := m.storeBlock(key, true)
	m.proposals.drop(func(p *proposal) bool { return p.terms.Position(key) > 0 })
	for _, id := range slices.Collect(maps.Keys(m.table.attempts)) {
		if c := m.table.attempts[id]; c != nil && m.table.mustNotSign(c.attempt) {
			m.advance(id)
		}
	}
	if err != nil {
		return fmt.Errorf("the block is in force, but will not survive a restart; repeat the command after fixing this: %w", err)
	}
	return nil
}

// Unblock undoes Block. The attempts that it has aborted stay so.
func (m *Manager) Unblock(key [32]byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.storeBlock(key, false); err != nil {
		return err
	}
	m.table.blocked = slices.DeleteFunc(m.table.blocked, func(other [32]byte) bool { return other == key })
	return nil
}

func (m *Manager) storeBlock(key [32]byte, blocked bool) error {
	if m.cfg.Backups != nil {
		m.cfg.Backups.Wake()
	}
	return store.SetBlocked(m.cfg.Sealer.FS(), key, blocked)
}

// checkUnblocked refuses terms that include a blocked node.
//
// Rule RELAYED: closing its connections is not enough, because other members relay statements.
func (tb *table) checkUnblocked(t *protocol.Terms) error {
	for _, key := range tb.blocked {
		if t.Position(key) > 0 {
			return refusal("%s has blocked %s; replace it with `tae-node cluster replace`; `tae-node cluster exposure %[2]s` on %[1]s shows the steps",
				tb.roster.Name(tb.roster.Self), tb.roster.KeyName(key))
		}
	}
	return nil
}

// mustNotSign reports whether an attempt includes a node that was blocked after this one had
// joined. An attempt that is signed already goes on, since it may be complete at other members.
func (tb *table) mustNotSign(a *keygen.Attempt) bool {
	return a.Phase() < keygen.AwaitCertificates && lifecycle.Among(a.Terms(), tb.blocked) > 0
}
