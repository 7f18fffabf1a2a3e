package keysets

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/lifecycle"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// A ceremony needs every member, so one that is lost or faulty leaves it stuck, and it in turn blocks
// the member's replacement. A Swapper ends such ceremonies, and keeps new ones from beginning
// unattended (docs/spec/eviction.md).

// A pause stops the unattended ceremonies that include one of the order's leavers.
type pause struct {
	order admin.SwapOrder
	until time.Time
}

// leavers returns the nodes that the operator is replacing now.
func (p pause) leavers() [][32]byte {
	if !time.Now().Before(p.until) {
		return nil
	}
	return p.order.Leavers()
}

func (p pause) covers(t *protocol.Terms) bool { return lifecycle.Among(t, p.leavers()) > 0 }

// gone returns the value of lifecycle.View.Gone.
func (p pause) gone() [][32]byte {
	if !p.order.LeaversGone {
		return nil
	}
	return p.leavers()
}

// CheckUnpaused fails while `cluster replace` is replacing a member of the keyset.
func (m *Manager) CheckUnpaused(name string) error {
	return locked(&m.mu, func() error { return m.checkUnpaused(name) })
}

func (m *Manager) checkUnpaused(name string) error {
	if c := m.table.served(name); c != nil && m.table.pause.covers(c.attempt.Terms()) {
		return errors.New("`tae-node cluster replace` is replacing one of its members")
	}
	return nil
}

// isNextEpoch reports whether the proposal is for new keys of an existing keyset.
func (p *proposal) isNextEpoch() bool { return p.base != nil && p.terms.Epoch > p.base.Epoch }

// madeBy reports whether one of these nodes has signed the proposal, whoever has relayed it.
func (p *proposal) madeBy(keys [][32]byte) bool { return slices.Contains(keys, offerOf(p).sender) }

// abortStuck aborts the attempts that need a leaver, and adds them to the notes for the operator.
// Keys that this node has signed for stay. agreed says that all operators are running the swap.
func (s *Swapper) abortStuck(notes byReason, agreed bool) error {
	s.m.proposals.drop(func(p *proposal) bool { return p.madeBy(s.order.Leavers()) })
	for _, keyset := range s.m.table.unfinishedKeysets() {
		v := s.m.table.view(keyset)
		for _, id := range lifecycle.Stuck(v, s.order.Leavers()) {
			if err := s.abort(notes, v.Find(id)); err != nil {
				return err
			}
		}
		if err := s.endFirstEpochs(notes, v, agreed); err != nil {
			return err
		}
	}
	return nil
}

func (s *Swapper) abort(notes byReason, a *lifecycle.Attempt) error {
	if err := s.recordAbort(a.Terms.Name, a.ID); err != nil {
		return err
	}
	if _, err := s.m.abandon(a.ID); err != nil {
		return fmt.Errorf("keyset %s: %w", a.Terms.Name, err)
	}
	what := "epoch"
	if a.Base != nil && !a.IsNextEpoch() {
		what = "change of shares"
	}
	notes.add(a.Terms.Name, fmt.Errorf("aborted its unfinished %s, which would block the replacement", what))
	return nil
}

// endFirstEpochs ends an unfinished new keyset, once all members that stay have aborted it. A
// signed one is aborted only when all are fenced, since going back may take several holders.
func (s *Swapper) endFirstEpochs(notes byReason, v lifecycle.View, agreed bool) error {
	for _, a := range v.Attempts {
		switch {
		case a.Base != nil || lifecycle.Among(a.Terms, s.order.Leavers()) == 0:
		case !v.MayOmit(a):
			if a.Withheld() {
				notes.add(a.Terms.Name, errors.New("it is unfinished here, but may be complete elsewhere; giving it up takes --leavers-are-gone, and fewer than t departing members"))
			}
		case a.Phase == keygen.AwaitCertificates && agreed:
			return s.abort(notes, a)
		case a.Phase == keygen.Abandoning:
			ended := s.m.table.attempts[a.ID].attempt.EndWithout(v.Gone)
			if ended && !s.m.persist(a.ID) {
				return errErase
			}
			if !ended && a.Withheld() {
				notes.add(a.Terms.Name, errors.New("it is aborted here, and waits for the other members; if some serve it and this lasts, move its data to another keyset"))
			}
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

// hasRival reports whether a pending proposal, other than a next epoch or a leaver's, keeps this node from proposing.
func (ps *proposals) hasRival(name string, leavers [][32]byte) bool {
	for _, p := range ps.pending {
		if p.terms.Name == name && !p.isNextEpoch() && !p.madeBy(leavers) && !ps.refusedBefore(p) {
			return true
		}
	}
	return false
}
