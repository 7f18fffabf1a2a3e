package keysets

import (
	"fmt"

	"go.uber.org/zap"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/lifecycle"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// A lost member of a TAE1 keyset is replaced by another node, which gets the keys of the
// lost member's index from the others (docs/spec.md section 10.8).

// ReplaceMember proposes that a node takes the place of a lost member, and accepts the
// proposal here. The other members continue to serve; the newcomer serves once it has the
// keys.
func (m *Manager) ReplaceMember(name string, who admin.Newcomer) (admin.KeysetInfo, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.table.served(name)
	if c == nil {
		return admin.KeysetInfo{}, fmt.Errorf("%w: %s", admin.ErrUnknownKeyset, name)
	}
	base := c.attempt.Certificate()
	if base.Suite != protocol.SuiteTAE1 {
		return admin.KeysetInfo{}, fmt.Errorf("%w: keyset %s uses suite %v; change its members with `tae-node keyset reshare`", admin.ErrUsage, name, base.Suite)
	}
	index := m.roster.MemberIndex(&base.Terms, who.Old)
	if index == 0 {
		return admin.KeysetInfo{}, fmt.Errorf("%w: %s is not a member of keyset %s", admin.ErrUsage, who.Old, name)
	}
	keys, err := m.roster.KeysOf([]string{who.New})
	if err != nil {
		return admin.KeysetInfo{}, err
	}
	if err := lifecycle.CheckPartlyDeleted(m.table.view(base.Keyset), base.Members[index-1:index]); err != nil {
		return admin.KeysetInfo{}, err
	}
	p, err := m.replacement(base.Keyset, index, keys[0])
	if err == nil {
		err = checkExposure(p.replacement, who.AcceptExposure)
	}
	if err != nil {
		return admin.KeysetInfo{}, err
	}
	return m.proposeWith(p, p.terms.T == 1)
}

// checkExposure requires the operator's confirmation of a replacement that discards a second
// disk with keys of the same epoch.
func checkExposure(r *protocol.Replacement, accepted bool) error {
	if len(r.Former) > 0 && !accepted {
		return refusal("a node that was replaced earlier still has keys of live epochs, and t discarded disks together can decrypt; " +
			"finish the rotation and destroy those epochs, or pass --accept-exposure")
	}
	return nil
}

// proposeReplacement proposes again a replacement that this node's operator had approved.
// Callers hold mu.
func (m *Manager) proposeReplacement(keyset protocol.KeysetID, index int, newcomer [32]byte) (admin.KeysetInfo, error) {
	p, err := m.replacement(keyset, index, newcomer)
	if err != nil {
		return admin.KeysetInfo{}, err
	}
	return m.proposeWith(p, p.terms.T == 1)
}

// replacement returns the unsigned proposal of a replacement. Callers hold mu.
func (m *Manager) replacement(keyset protocol.KeysetID, index int, newcomer [32]byte) (*proposal, error) {
	v := m.table.view(keyset)
	live, err := lifecycle.LiveCertificates(v, index)
	if err != nil {
		return nil, err
	}
	terms, r, err := protocol.NewReplacement(live, index, newcomer, v.FreeAttempt())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", admin.ErrUsage, err)
	}
	return &proposal{terms: terms, base: v.Newest.Cert, replacement: r}, nil
}

// carryOver stores the keys of all live epochs under the certificate of a replacement.
// That certificate is already complete and stored with the keys of one epoch. If a crash
// leaves old files, the next start carries their keys over. Callers hold mu, or are New.
func (m *Manager) carryOver(v lifecycle.View) {
	for _, a := range v.Attempts {
		// The view does not show what this loop has stored.
		if cert, _ := v.Successor(a); cert != nil && m.table.attempts[keygen.IDOf(&cert.Terms)] == nil {
			if err := m.table.putUnder(cert, a.ID); err != nil {
				m.unsettled = true
				m.logOnce("epoch not served under the new version", a.ID, err, zap.String("keyset", cert.Name))
			}
		}
	}
}

// catchUp adopts the certificate of a replacement for keys that this node holds under the
// version before, since it was restored from an older backup. Callers hold mu.
func (m *Manager) catchUp(cert *protocol.Certificate) bool {
	if cert.Replacement == nil || cert.Epoch != cert.Replacement.Epoch() {
		return false // the keys of other epochs are carried over
	}
	if c := m.table.attempts[keygen.IDOf(&cert.Terms)]; c != nil && (c.attempt.Phase() != keygen.Abandoning || c.attempt.Terms().Digest() != cert.Terms.Digest()) {
		return false
	}
	if _, err := cert.VerifyAmong(m.roster.Keys()); err != nil {
		return false
	}
	for id, c := range m.table.byKeyset[cert.Keyset] {
		if id.Epoch != cert.Epoch || c.attempt.Phase() != keygen.Complete || c.attempt.Certificate().OriginDigest() != cert.OriginDigest() {
			continue
		}
		if err := m.table.putUnder(cert, id); err != nil {
			m.logOnce("epoch not served under the new version", id, err, zap.String("keyset", cert.Name))
			return false
		}
		m.settleKeyset(cert.Keyset)
		return true
	}
	return false
}

// newEpochAtOnce proposes the next epoch when a newcomer has its keys, since the keys of
// the lost node count as stolen. Callers hold mu.
func (m *Manager) newEpochAtOnce(cert *protocol.Certificate) {
	r := cert.Replacement
	if r == nil || r.Epoch() != cert.Epoch || m.roster.OwnIndex(&cert.Terms) != r.Index {
		return
	}
	if _, err := m.rotate(cert.Name); err != nil {
		m.log.Warn("cannot propose a new epoch; rotate the keyset, since the replaced node's keys must be treated as compromised", zap.String("keyset", cert.Name), zap.Error(err))
	}
}
