package keysets

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// A joint reshare covers all live epochs of a TAE3 keyset (docs/spec/joint-reshare.md). The
// new files of the retired epochs are written first, but count only once the file of the
// active epoch is complete. That one write switches all epochs.

// attemptOf returns the attempt that made a certificate.
func attemptOf(cert *protocol.Certificate) keygen.ID {
	id := keygen.IDOf(&cert.Terms)
	if epochs := cert.JointEpochs(); epochs != nil {
		id.Epoch = epochs[len(epochs)-1]
	}
	return id
}

// sameSharing reports whether a TAE3 certificate belongs to the generation of the active one.
// Two attempts from one base have the same version.
func sameSharing(cert, active *protocol.Certificate) bool {
	made := attemptOf(cert)
	return cert.Version == active.Version && (made.Epoch != active.Epoch || made.Attempt == active.Attempt)
}

// firstJoint reports whether a proposal may introduce certificates that older clients cannot read.
func (p *proposal) firstJoint() bool {
	return p.joint != nil && !slices.ContainsFunc(p.joint, func(c *protocol.Certificate) bool { return c.JointEpochs() != nil })
}

// baseAttempt returns the highest attempt of the complete epochs that a reshare of base covers.
func (tb *table) baseAttempt(base *protocol.Certificate) uint16 {
	last := base.Attempt
	for id, c := range tb.byKeyset[base.Keyset] {
		if c.attempt.Phase() == keygen.Complete {
			last = max(last, id.Attempt)
		}
	}
	return last
}

// jointBases returns the certificates that a reshare under the terms t must cover, ascending,
// or nil if this node holds no other epoch than that of base.
func (tb *table) jointBases(t *protocol.Terms, base *protocol.Certificate) (bases []*protocol.Certificate, err error) {
	for id, c := range tb.byKeyset[t.Keyset] {
		if c.attempt.Phase() != keygen.Complete || id.Epoch == base.Epoch {
			continue
		}
		cert, gone := c.attempt.Certificate(), c.attempt.DestroyedBy()
		if !sameSharing(cert, base) {
			return nil, refusal("epoch %d: %s", id.Epoch, otherGeneration(cert))
		}
		// New terms start without destroy statements, so the epoch would be served again.
		if len(gone) >= cert.T || slices.ContainsFunc(gone, func(i int) bool { return t.Position(cert.Members[i-1]) > 0 }) {
			return nil, refusal("epoch %d is destroyed on %s but still live on this node; run `tae-node keyset destroy %s --epoch %d` on every remaining member if no object uses it; otherwise reshare without the members that destroyed it",
				id.Epoch, strings.Join(tb.roster.MemberNames(&cert.Terms, gone), ", "), t.Name, id.Epoch)
		}
		bases = append(bases, cert)
	}
	if bases == nil {
		return nil, nil
	}
	slices.SortFunc(bases, func(a, b *protocol.Certificate) int { return cmp.Compare(a.Epoch, b.Epoch) })
	return append(bases, base), nil
}

func otherGeneration(cert *protocol.Certificate) string {
	return fmt.Sprintf("this node's share is not of the current generation; run `tae-node keyset repair %s`, or destroy the epoch if the other members have", cert.Name)
}

// matchReshare checks that a reshare lists exactly the epochs that this node holds, since one
// that is left out is lost, and that its files will overwrite no shares.
func (tb *table) matchReshare(p *proposal) error {
	t := p.terms
	if p.base == nil || t.Suite != protocol.SuiteTAE3 || t.Epoch != p.base.Epoch {
		return nil
	}
	held, err := tb.jointBases(t, p.base)
	if err != nil {
		return err
	}
	listed, dealer := epochsOf(p.joint, p.base), tb.roster.OwnIndex(&p.base.Terms) > 0
	for id := range tb.damaged {
		if dealer && id.Keyset == t.Keyset && id.Epoch < t.Epoch && !slices.Contains(listed, id.Epoch) {
			return refusal("the file of epoch %d is missing or unreadable on %s, so the reshare would leave it out; restore it, or run `tae-node keyset repair %s`, which discards the epoch if no member serves it",
				id.Epoch, tb.roster.Name(tb.roster.Self), t.Name)
		}
	}
	if dealer && !slices.EqualFunc(held, p.joint, func(a, b *protocol.Certificate) bool { return a.Digest() == b.Digest() }) {
		return refusal("the proposal reshares epochs %v, but epochs %v are live on %s; repair a missing epoch, or destroy it on every member if no object uses it; otherwise reshare without the member that lacks it",
			listed, epochsOf(held, p.base), tb.roster.Name(tb.roster.Self))
	}
	for id, c := range tb.byKeyset[t.Keyset] {
		switch {
		case p.joint == nil || id.Epoch >= t.Epoch:
		case !slices.Contains(listed, id.Epoch):
			if dealer && c.attempt.Holds() { // a departing member may have served it
				return refusal("this node has signed keys for the aborted epoch %d, which may be complete; if no object uses it, run `tae-node keyset destroy %s --epoch %d`", id.Epoch, t.Name, id.Epoch)
			}
		case c.attempt.Phase() == keygen.Destroyed:
			return refusal("epoch %d is destroyed on %s; destroy it on every member if no object uses it; otherwise reshare without that member", id.Epoch, tb.roster.Name(tb.roster.Self))
		case id.Attempt >= t.Attempt && c.attempt.Holds():
			return fmt.Errorf("this node holds attempt %d at epoch %d, but the proposal is for attempt %d", id.Attempt, id.Epoch, t.Attempt)
		}
	}
	return nil
}

func epochsOf(joint []*protocol.Certificate, base *protocol.Certificate) (epochs []uint16) {
	for _, c := range joint {
		epochs = append(epochs, c.Epoch)
	}
	return slices.Compact(append(epochs, base.Epoch))
}

// heldEpochs returns this node's states of the bases of a joint reshare.
func (tb *table) heldEpochs(bases []*protocol.Certificate) (held []keygen.HeldEpoch) {
	for _, b := range bases {
		if id := keygen.IDOf(&b.Terms); tb.attempts[id] != nil {
			held = append(held, keygen.HeldEpoch{State: tb.attempts[id].attempt, Closed: tb.index[id].Closed})
		}
	}
	return held
}

// resharedAs returns the terms under which a joint reshare that this node follows holds a
// retired epoch, or nil. At a member, its new file must be there.
func (tb *table) resharedAs(keyset protocol.KeysetID, epoch uint16) *protocol.Terms {
	newest := tb.newest(keyset)
	if newest == nil || epoch >= newest.attempt.Terms().Epoch {
		return nil
	}
	active := newest.attempt.Certificate()
	if newest.attempt.Phase() == keygen.Left && slices.Contains(active.JointEpochs(), epoch) {
		return &active.Terms
	}
	for id, c := range tb.byKeyset[keyset] {
		p, cert := c.attempt.Phase(), c.attempt.Certificate()
		if id.Epoch == epoch && (p == keygen.Complete || p == keygen.Destroyed) && cert.BornRetired() && sameSharing(cert, active) {
			return &cert.Terms
		}
	}
	return nil
}

// revives reports whether cert is a reshare of a retired epoch that this node has destroyed.
func (tb *table) revives(cert *protocol.Certificate) bool {
	for id, c := range tb.byKeyset[cert.Keyset] {
		if id.Epoch == cert.Epoch && c.attempt.Phase() == keygen.Destroyed {
			return cert.BornRetired()
		}
	}
	return false
}

// eraseReshared erases the files of retired epochs that a joint reshare has replaced.
// Callers hold mu, or are New.
func (m *Manager) eraseReshared() {
	for id, c := range m.table.attempts {
		if c.attempt.Terms().Suite != protocol.SuiteTAE3 {
			continue
		}
		if now := m.table.resharedAs(id.Keyset, id.Epoch); now != nil && now.After(c.attempt.Terms()) && m.erase(id) {
			m.table.drop(id)
		}
	}
}

// destroyOtherShares erases the shares that other attempts than id have of its TAE3 epoch.
// It comes first, so that no crash leaves a destroy statement beside such shares. Callers
// hold mu.
func (m *Manager) destroyOtherShares(id keygen.ID) error {
	attempts := m.table.byKeyset[id.Keyset]
	if a := attempts[id].attempt; a.Terms().Suite != protocol.SuiteTAE3 || a.Phase() != keygen.Complete {
		return nil
	}
	// An attempt that is still dealing refuses, and must do so before anything is erased.
	for _, certified := range []bool{false, true} {
		for other, c := range attempts {
			if other == id || c.attempt.Certified() != certified {
				continue
			}
			changed, err := c.attempt.DropEpoch(id.Epoch)
			if err != nil {
				return refusal("%v; wait for that, or run `tae-node keyset abort %s`", err, c.attempt.Terms().Name)
			}
			if other.Epoch == id.Epoch && c.attempt.Phase() == keygen.Complete {
				changed = c.attempt.Destroy() == nil
			}
			if changed && !m.persist(other) {
				m.rebuild()
				return errErase
			}
		}
	}
	return nil
}

var errErase = errors.New("cannot erase the keys; see the node's log")
