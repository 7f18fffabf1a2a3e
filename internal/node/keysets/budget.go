package keysets

import (
	"encoding/hex"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// AnswerCounts reports this node's decryption counts to a member of the keyset.
func (m *Manager) AnswerCounts(from int, body []byte) []byte {
	return m.ledger.AnswerCounts(body, func(keyset protocol.KeysetID) bool { return m.sharesKeyset(keyset, from) })
}

// sharesKeyset reports whether the node with this number is a member of a keyset that is
// served here.
func (m *Manager) sharesKeyset(keyset protocol.KeysetID, place int) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.table.byKeyset[keyset] {
		if c.attempt.Phase() == keygen.Complete && m.roster.Position(c.attempt.Terms(), place) > 0 {
			return true
		}
	}
	return false
}

// AllowDecryptions allows clients to decrypt a lattice object more often at this node.
// object is the object's first identity in hexadecimal, which the error message of a
// client shows.
func (m *Manager) AllowDecryptions(name, object string, more uint32) (admin.KeysetInfo, error) {
	b, err := hex.DecodeString(object)
	if err != nil || len(b) != 32 || more == 0 || more > protocol.DecryptionBudget {
		return admin.KeysetInfo{}, fmt.Errorf("%w: the object ID must be 64 hexadecimal digits, and the number of decryptions 1 to %d", admin.ErrUsage, protocol.DecryptionBudget)
	}
	for _, k := range m.Snapshot() {
		// An aborted attempt may belong to another keyset, which gave the name up.
		if k.Name == name && !k.Kind.Aborted() && slices.Contains(k.Modes, protocol.ModeLattice.String()) {
			m.log.Info("decryption budget increased", zap.String("keyset", name), zap.Uint32("more", more))
			terms := &protocol.Terms{Keyset: k.Keyset, N: k.N, T: k.T}
			return k.KeysetInfo, m.ledger.Grant(terms, protocol.Identity(b), more)
		}
	}
	return admin.KeysetInfo{}, fmt.Errorf("%w: %s, with mode lattice", admin.ErrUnknownKeyset, name)
}
