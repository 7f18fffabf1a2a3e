package keysets

import (
	"context"
	"time"

	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol/keygen"
)

// RepairRuns returns the number of repairs whose blindings are in memory.
func (m *Manager) RepairRuns() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.donor.repairRuns)
}

// MaskFor returns the mask of member 1 for member 2 in a repair of member 3.
func (m *Manager) MaskFor(ctx context.Context, name string, seed secret.Bytes) (secret.Bytes, error) {
	m.mu.Lock()
	a := m.table.served(name).attempt
	m.mu.Unlock()
	return m.helpWithSeed(ctx, 2, &peer.RepairRequest{Step: peer.RepairPrivate, Index: 3, Helpers: []int{1, 2}}, a, seed)
}

// LearnAborts takes the abandon statements of another member without acting on them, as
// a member does that has already signed the certificate.
func (m *Manager) LearnAborts(other *Manager) error {
	other.mu.Lock()
	defer other.mu.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, c := range other.table.attempts {
		for _, s := range c.attempt.Statements() {
			if s.Kind != keygen.Abandon {
				continue
			}
			if _, err := m.table.attempts[id].attempt.Add(s); err != nil {
				return err
			}
		}
	}
	return nil
}

// PutOffWrites makes the node treat its index as a large one, however small it is. The first entry is
// still written at once, as under any bound: a start takes keys without an index for a loss.
func (m *Manager) PutOffWrites() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.table.lag.pause = func(entries int) time.Duration {
		if entries == 1 {
			return 0
		}
		return 5 * time.Second
	}
}
