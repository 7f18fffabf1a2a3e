package keysets

import (
	"errors"
	"fmt"
	"strings"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// This file decides whether a proposal fits the keys that this node has.

// maxSkipped bounds how many attempt numbers a proposal may skip, as seen by this node.
// There are only 65,535, and no member may be able to use them up.
const maxSkipped = 64

// checkTerms does this node's checks for every proposal.
func (tb *table) checkTerms(t *protocol.Terms, base *protocol.Certificate, allowOne bool) error {
	if err := t.Validate(allowOne); err != nil {
		return err
	}
	return tb.checkPlace(t, base)
}

// checkPlace does the checks that depend on the cluster and on this node's keysets.
func (tb *table) checkPlace(t *protocol.Terms, base *protocol.Certificate) error {
	if base == nil && (t.Version != 1 || t.Generation > 1 || t.Epoch != 1) {
		return errors.New("a new keyset starts with version 1, the first epoch and the first generation")
	}
	if base == nil {
		if err := checkModes(t); err != nil {
			return err
		}
	}
	if _, err := t.PlacesAmong(tb.roster.Keys()); err != nil {
		return fmt.Errorf("%w; are the cluster files the same?", err)
	}
	if tb.roster.OwnIndex(t) == 0 {
		return errors.New("the proposal does not name this node")
	}
	id := keygen.IDOf(t)
	if err := tb.checkName(id, t.Name, base != nil); err != nil {
		return err
	}
	if tb.deleted(id.Keyset) {
		return fmt.Errorf("%w: %s was deleted", admin.ErrNameTaken, t.Name)
	}
	if tb.lost(id.Keyset) {
		return errors.New("this node's keyset file is damaged")
	}
	if base != nil && base.Epoch == t.Epoch && t.Suite == protocol.SuiteTAE1 {
		return tb.checkReplacement(t, base)
	}
	if base != nil && base.Epoch == t.Epoch {
		return tb.checkReshare(t, base)
	}
	if base != nil {
		return tb.checkNextEpoch(t, base)
	}
	return tb.checkPrevious(id)
}

// checkName checks that no other keyset here has the name of a keyset that this node does not have
// yet. next is true if the attempt is not at the keyset's first epoch.
func (tb *table) checkName(id keygen.ID, name string, next bool) error {
	known := tb.newest(id.Keyset) != nil
	for other, c := range tb.attempts {
		switch {
		case other == id, other.Keyset == id.Keyset && (c.attempt.Phase() == keygen.Abandoned || next):
		case other.Keyset == id.Keyset, !known && c.attempt.Terms().Name == name && !c.freesName():
			return fmt.Errorf("%w: %s", admin.ErrNameTaken, name)
		}
	}
	for other := range tb.damaged {
		if !known && other.Keyset != id.Keyset && tb.nameOf(other) == name {
			return fmt.Errorf("%w: this node has lost the file of an existing keyset %s; run `tae-node keyset repair %[2]s` to recover or discard it", admin.ErrNameTaken, name)
		}
	}
	return nil
}

// checkPrevious checks that the attempt before this one is over: all members must have
// signed that they abandon it.
func (tb *table) checkPrevious(id keygen.ID) error {
	if id.Attempt == 1 {
		return nil
	}
	previous := id
	previous.Attempt--
	if c := tb.attempts[previous]; c == nil || c.attempt.Phase() != keygen.Abandoned {
		return fmt.Errorf("attempt %d has not been aborted by all members", previous.Attempt)
	}
	return nil
}

// checkNextEpoch does this node's checks before it takes part in making the next epoch.
func (tb *table) checkNextEpoch(t *protocol.Terms, base *protocol.Certificate) error {
	if err := t.CheckNextEra(&base.Terms); err != nil {
		return err
	}
	c := tb.newest(t.Keyset)
	if c == nil || c.attempt.Phase() != keygen.Complete {
		return errors.New("this node does not hold the keys of the active epoch")
	}
	if held := c.attempt.Certificate(); held.Digest() != base.Digest() {
		return fmt.Errorf("the proposal comes after epoch %d generation %d, but this node is at epoch %d generation %d", base.Epoch, base.Generation, held.Epoch, held.Generation)
	}
	last := tb.lastAttempt(t.Keyset, t.Epoch)
	if base.Replacement != nil {
		last = max(last, base.Attempt) // see rotate
	}
	if int(t.Attempt) > int(last)+maxSkipped {
		return fmt.Errorf("attempt %d is too far from %d, the latest known to this node", t.Attempt, last)
	}
	if tb.replacing(t.Keyset) {
		// The replacement may be complete already. A node that follows it would never see
		// this epoch.
		return fmt.Errorf("%w: a member is being replaced; cancel with `tae-node keyset abort %s`", admin.ErrUsage, t.Name)
	}
	for id, c := range tb.attempts {
		switch {
		case id.Keyset != t.Keyset || id == keygen.IDOf(t):
		case c.running() && c.attempt.Phase() < keygen.Complete && id.Epoch > base.Epoch:
			return fmt.Errorf("epoch %d is being generated; cancel with `tae-node keyset abort %s`", id.Epoch, t.Name)
		case id.Epoch == t.Epoch && c.attempt.Certified():
			// Its certificate may be complete somewhere. With two keys for one epoch
			// number, objects would be lost.
			return fmt.Errorf("this node has signed keys for epoch %d; the next attempt must use a later epoch", id.Epoch)
		case id.Epoch == base.Epoch && c.attempt.Phase() != keygen.Complete && (c.running() || c.attempt.GivenUp() && c.attempt.Holds()):
			return errors.New("a reshare is in progress, or was aborted after signing and may still complete; refresh the keyset first")
		}
	}
	return nil
}

// checkReshare does this node's checks before it deals or accepts a share, except those of
// the live epochs; see matchReshare.
func (tb *table) checkReshare(t *protocol.Terms, base *protocol.Certificate) error {
	if err := t.CheckReshare(&base.Terms); err != nil {
		return err
	}
	if _, err := base.PlacesAmong(tb.roster.Keys()); err != nil {
		return err
	}
	id := keygen.IDOf(t)
	// A new member cannot know how many attempts there were. Those that stay do.
	if last := max(tb.baseAttempt(base), tb.lastAttempt(id.Keyset, id.Epoch)); base.Position(tb.roster.OwnKey()) > 0 && int(id.Attempt) > int(last)+maxSkipped {
		return fmt.Errorf("attempt %d is too far from %d, the latest known to this node", id.Attempt, last)
	}
	for other, c := range tb.attempts {
		switch {
		case other.Keyset != id.Keyset || other == id || c.attempt.Phase() == keygen.Destroyed:
		case other.Epoch > id.Epoch && c.attempt.Holds():
			// A liar may hold the certificate of that epoch. It would have a lower
			// version than the new generation and a higher epoch, so that neither would
			// follow the other.
			return fmt.Errorf("%w: this node has signed keys for epoch %d, which may be complete; create the next epoch first (`tae-node keyset rotate %[3]s`), "+
				"or if no member serves it: `tae-node keyset destroy %[3]s --epoch %[2]d`", admin.ErrUsage, other.Epoch, t.Name)
		case c.running() && !c.unsigned():
			return fmt.Errorf("attempt %d at this keyset is in progress; cancel with `tae-node keyset abort %s`", other.Attempt, t.Name)
		case other.Epoch == id.Epoch && (other.Attempt == id.Attempt || other.Attempt > id.Attempt && !c.unsigned()):
			return fmt.Errorf("attempt %d at this keyset has ended, but the proposal is for attempt %d", other.Attempt, id.Attempt)
		}
	}
	if c := tb.newest(t.Keyset); c != nil {
		held := c.attempt.Certificate()
		// A node that has left has nothing to lose. It may have left because of a
		// certificate that nobody else followed.
		back := c.attempt.Phase() == keygen.Left && base.CheckSucceeds(held) == nil
		if held.Digest() != base.Digest() && !back {
			return fmt.Errorf("the proposal starts from generation %d attempt %d, but this node is at generation %d attempt %d",
				base.Generation, base.Attempt, held.Generation, held.Attempt)
		}
	} else if base.Position(tb.roster.OwnKey()) > 0 {
		return errors.New("this node has lost its share of the keyset, and cannot reshare it")
	}
	return nil
}

// checkReplacement does this node's checks before it signs a replacement, except those of
// the live epochs; see matchReplacement.
func (tb *table) checkReplacement(t *protocol.Terms, base *protocol.Certificate) error {
	// Only the lost node may be missing in the cluster file.
	for i, member := range t.Members {
		if tb.roster.PlaceOf(member) == 0 {
			return fmt.Errorf("this node's cluster file does not list member %d", i+1)
		}
	}
	id := keygen.IDOf(t)
	last := base.Attempt
	for other, c := range tb.attempts {
		if other.Keyset != id.Keyset || other == id {
			continue
		}
		last = max(last, other.Attempt)
		switch {
		case c.attempt.Phase() == keygen.Destroyed:
		case other.Epoch > id.Epoch && c.attempt.Holds():
			// Its certificate may be complete somewhere, under the lower version.
			return fmt.Errorf("%w: this node has signed keys for epoch %d, which may be complete; make sure that no member serves it, and "+
				"run `tae-node keyset destroy %s --epoch %[2]d` on every member", admin.ErrUsage, other.Epoch, t.Name)
		case c.running() && !c.unsigned():
			return fmt.Errorf("%w: attempt %d at epoch %d of this keyset is in progress; cancel with `tae-node keyset abort %s`", admin.ErrUsage, other.Attempt, other.Epoch, t.Name)
		case other.Epoch <= id.Epoch && (other.Attempt == id.Attempt || other.Attempt > id.Attempt && !c.unsigned()): // all live epochs get the number of this attempt
			return fmt.Errorf("attempt %d at epoch %d has ended, but the proposal is for attempt %d", other.Attempt, other.Epoch, id.Attempt)
		}
	}
	// A newcomer cannot know how many attempts there were. The members do.
	if base.Position(tb.roster.OwnKey()) > 0 && int(id.Attempt) > int(last)+maxSkipped {
		return fmt.Errorf("attempt %d is too far from %d, the latest known to this node", id.Attempt, last)
	}
	c := tb.newest(t.Keyset)
	switch {
	case base.Position(tb.roster.OwnKey()) == 0 && (c == nil || c.attempt.Phase() == keygen.Left && !c.attempt.Certificate().Newer(base)):
		return nil // a newcomer knows nothing about the keyset, or left it earlier
	case c == nil || c.attempt.Phase() != keygen.Complete:
		return errors.New("this node does not hold the keys of the active epoch; repair them first")
	case c.attempt.Certificate().Digest() != base.Digest():
		held := c.attempt.Terms()
		return fmt.Errorf("the proposal starts from version %d epoch %d, but this node is at version %d epoch %d", base.Version, base.Epoch, held.Version, held.Epoch)
	}
	return nil
}

// matchReplacement checks that a replacement lists exactly the epochs that are live here,
// and all members that were replaced before.
func (tb *table) matchReplacement(p *proposal) error {
	if p.replacement == nil || p.base.Position(tb.roster.OwnKey()) == 0 {
		return nil
	}
	live, err := tb.liveCertificates(p.terms.Keyset, p.replacement.Index)
	if err != nil {
		return err
	}
	return p.replacement.Matches(p.terms, live)
}

// checkModes refuses a keyset with a mode that this version does not support. Clients
// would be offered the mode, but could not encrypt in it.
func checkModes(t *protocol.Terms) error {
	for _, m := range t.Modes.List() {
		if !protocol.ServedModes(t.Suite).Has(m) {
			return fmt.Errorf("mode %v is not supported for suite %v; %[2]v offers %[3]s", m, t.Suite, servedModes(t.Suite))
		}
	}
	return nil
}

func servedModes(s protocol.Suite) string {
	var names []string
	for _, m := range protocol.ServedModes(s).List() {
		names = append(names, m.String())
	}
	return strings.Join(names, " and ")
}
