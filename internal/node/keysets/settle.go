package keysets

import (
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// settle erases attempts that the newest generation has replaced, and updates what is
// served. The newest certificate is complete and stored here, so the erased keys are not
// needed any more. A later attempt that this node has certified may still be completed,
// and keeps its shares. Callers hold mu, or are New.
func (m *Manager) settle() {
	m.carryOver()
	m.startup.holdCompleted()
	m.rebuild()
	m.eraseReshared()
	for id, c := range m.table.attempts {
		newest := m.table.newest(id.Keyset)
		if newest != nil && c.unsigned() && !c.attempt.Replaces() && c.attempt.Base() != nil && c.attempt.Base().Digest() != newest.attempt.Certificate().Digest() {
			m.replaceBy(id, c, newest) // whatever its number: the next attempts are counted from the newest certificate
			continue
		}
		if c.attempt.Terms().Suite == protocol.SuiteTAE1 && c.attempt.Phase() == keygen.Complete {
			if m.table.overtakenKeys(id, c) {
				m.replaceBy(id, c, m.table.newest(id.Keyset))
			}
			continue // a replaced node keeps its keys until its operator orders otherwise
		}
		if newest != nil && id.Epoch > newest.attempt.Terms().Epoch {
			m.dropStale(id, c, newest.attempt.Certificate())
		}
		if newest == nil || newest == c || id.Epoch != newest.attempt.Terms().Epoch {
			continue // keys of other epochs are erased only when the operator orders it
		}
		if c.attempt.Terms().After(newest.attempt.Terms()) {
			m.dropStale(id, c, newest.attempt.Certificate())
			continue
		}
		m.replaceBy(id, c, newest)
	}
	m.proposals.prune()
	// If a crash came while old shares were overwritten, their file cannot be read. Any
	// attempt before the newest complete one is over, whatever the file was.
	for id := range m.table.damaged {
		if m.table.outdated(id) && m.erase(id) {
			m.table.clearDamaged(id)
		}
	}
}

// replaceBy erases an attempt that the newest one has replaced. Callers hold mu, or are
// New.
func (m *Manager) replaceBy(id keygen.ID, c, newest *ceremony) {
	if c.attempt.Phase() == keygen.Complete {
		m.gossip.announce(c.attempt.Terms(), newest.attempt.Certificate())
		m.poke()
	}
	if m.erase(id) {
		m.table.drop(id)
	}
}

// later reports whether the attempt comes after that of the terms.
func later(id keygen.ID, t *protocol.Terms) bool {
	return id.Epoch > t.Epoch || id.Epoch == t.Epoch && id.Attempt > t.Attempt
}

// dropStale gives up a reshare or next epoch whose base is not the newest certificate any
// more, unless this node has certified it. Callers hold mu, or are New.
func (m *Manager) dropStale(id keygen.ID, c *ceremony, newest *protocol.Certificate) {
	base := c.attempt.Base()
	if base == nil || base.Digest() == newest.Digest() || c.attempt.Certified() || !c.running() {
		return
	}
	if err := c.attempt.Abandon(); err == nil {
		m.persist(id)
	}
}

// erase removes the file of an attempt. Callers hold mu.
func (m *Manager) erase(id keygen.ID) bool {
	if !m.table.eraseFile(id) {
		return false
	}
	m.keysErased()
	return true
}

// keysErased keeps erased keys from coming back, through the seeds of repairs or through
// a backup that is copied over the directory. Callers hold mu.
func (m *Manager) keysErased() {
	m.donor.forgetRepairs()
	m.startup.renewMark()
}
