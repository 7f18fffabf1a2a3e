package keysets

import (
	"github.com/tae/tae/internal/node/lifecycle"
	"github.com/tae/tae/protocol/keygen"
)

// Values of tae_ceremony_state.
const (
	ceremonyNone = iota
	ceremonyProposed
	ceremonyRunning
	ceremonyFailed
	ceremonyRepair
)

// Ceremonies returns the values of tae_ceremony_state. A name that occurs only in another
// member's proposal does not become a label, since that member chose it; otherName
// stands for it.
func (m *Manager) Ceremonies(otherName string) map[string]int {
	m.mu.Lock()
	defer m.mu.Unlock()
	states := map[string]int{otherName: ceremonyNone}
	for v := range m.table.views {
		for _, a := range v.Attempts {
			states[a.Terms.Name] = max(states[a.Terms.Name], m.ceremonyState(v, a))
		}
	}
	for _, p := range m.proposals.pending {
		name := p.terms.Name
		if _, own := states[name]; !own {
			name = otherName
		}
		states[name] = max(states[name], ceremonyProposed)
	}
	for _, j := range m.recovery.repairs {
		if j.ended.IsZero() {
			states[j.name] = ceremonyRepair
		}
	}
	return states
}

// ceremonyState returns the value of tae_ceremony_state for one attempt. Callers hold mu.
func (m *Manager) ceremonyState(v lifecycle.View, a *lifecycle.Attempt) int {
	switch {
	case a.Phase == keygen.Destroyed, a.Aborted, a.Over(), v.Newest != nil && !lifecycle.Later(a.ID, v.Newest.Terms):
	case m.table.attempts[a.ID].attempt.Fault() != nil:
		return ceremonyFailed
	case a.Running():
		return ceremonyRunning
	}
	return ceremonyNone
}
