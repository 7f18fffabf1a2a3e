package keysets

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tae/tae/internal/node/lifecycle"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// A next epoch needs every member, so one that is lost leaves it stuck, and it in turn blocks the
// member's replacement. A Swapper ends such epochs, and keeps new ones from beginning unattended
// (docs/spec/membership.md).

// A pause stops the unattended rotation of the keysets that have one of the leavers.
type pause struct {
	leavers [][32]byte
	until   time.Time
}

func (p pause) covers(t *protocol.Terms) bool {
	return time.Now().Before(p.until) && slices.ContainsFunc(p.leavers, func(key [32]byte) bool { return t.Position(key) > 0 })
}

// CheckUnpaused fails while `cluster replace` is replacing a member of the keyset.
func (m *Manager) CheckUnpaused(name string) error {
	return locked(&m.mu, func() error { return m.checkUnpaused(name) })
}

func (m *Manager) checkUnpaused(name string) error {
	if c := m.table.served(name); c != nil && m.pause.covers(c.attempt.Terms()) {
		return errors.New("`tae-node cluster replace` is replacing one of its members")
	}
	return nil
}

// isNextEpoch reports whether the proposal is for new keys of an existing keyset.
func (p *proposal) isNextEpoch() bool { return p.base != nil && p.terms.Epoch > p.base.Epoch }

// abortStuck aborts the uncertified next epochs of the keysets that still have a leaver, and adds
// them to the notes for the operator.
func (s *Swapper) abortStuck(notes byReason) error {
	_, due := s.m.table.survey(s.order)
	for _, base := range due {
		for _, id := range lifecycle.UncertifiedEpochs(s.m.table.view(base.Keyset)) {
			if err := s.recordAbort(base.Name, id); err != nil {
				return err
			}
			if _, err := s.m.abandon(id); err != nil {
				return fmt.Errorf("keyset %s: %w", base.Name, err)
			}
			notes.add(base.Name, errors.New("aborted its unfinished epoch, which would block the replacement"))
		}
	}
	return nil
}

// dropNextEpochs forgets the next epochs that wait for this node's operator, so that it can propose.
// It does not refuse them: after the replacement, their proposers may use the same numbers again.
func (s *Swapper) dropNextEpochs(base *protocol.Certificate) error {
	for _, p := range s.m.proposals.pending {
		if p.terms.Keyset != base.Keyset || !p.isNextEpoch() {
			continue
		}
		if err := s.recordAbort(base.Name, p.statement.ID); err != nil {
			return err
		}
		s.m.proposals.remove(p)
	}
	return nil
}

func (s *Swapper) recordAbort(keyset string, id keygen.ID) error {
	return s.record("abort", keyset, int(id.Epoch), fmt.Sprintf("cluster replace: attempt %d needs %s", id.Attempt, s.names(s.order.Leavers())))
}

// hasRival reports whether a pending proposal, other than a next epoch, keeps this node from proposing.
func (ps *proposals) hasRival(name string) bool {
	for _, p := range ps.pending {
		if p.terms.Name == name && !p.isNextEpoch() && !ps.refusedBefore(p) {
			return true
		}
	}
	return false
}
