package keysets

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"time"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// newest returns the attempt with the newest complete certificate of a keyset that this
// node has, or nil.
func (tb *table) newest(keyset protocol.KeysetID) (newest *ceremony) {
	for _, c := range tb.byKeyset[keyset] {
		if p := c.attempt.Phase(); p != keygen.Complete && p != keygen.Left || c.attempt.Certificate().BornRetired() {
			continue
		}
		if newest == nil || c.attempt.Certificate().Newer(newest.attempt.Certificate()) {
			newest = c
		}
	}
	return newest
}

// served returns the attempt whose keys serve the keyset with this name, or nil.
func (tb *table) served(name string) *ceremony {
	for id, c := range tb.attempts {
		if c.attempt.Terms().Name == name && c.attempt.Phase() == keygen.Complete && c == tb.newest(id.Keyset) {
			return c
		}
	}
	return nil
}

// known returns the certificate that a newer one must follow. That is the newest complete
// one here, or, at a future member of a reshare, the one that the reshare starts from.
func (tb *table) known(keyset protocol.KeysetID) *protocol.Certificate {
	if c := tb.newest(keyset); c != nil {
		return c.attempt.Certificate()
	}
	var base *protocol.Certificate
	for id, c := range tb.attempts {
		if id.Keyset != keyset {
			continue
		}
		if b := c.attempt.Base(); b != nil && b.Newer(base) {
			base = b
		}
		if c.attempt.Phase() == keygen.AwaitKeys && c.attempt.Certificate().Newer(base) {
			base = c.attempt.Certificate()
		}
	}
	return base
}

// left reports whether this node was a member of the keyset and is not any more.
func (tb *table) left(keyset protocol.KeysetID) bool {
	c := tb.newest(keyset)
	return c != nil && c.attempt.Phase() == keygen.Left
}

// nameOf returns the name of the keyset, even if nothing of the attempt is stored here;
// see missing.
func (tb *table) nameOf(id keygen.ID) string {
	if entry, ok := tb.index[id]; ok {
		return entry.Name
	}
	if newest := tb.newest(id.Keyset); newest != nil {
		return newest.attempt.Terms().Name
	}
	return ""
}

// age returns the time since an attempt became complete here.
func (tb *table) age(id keygen.ID) time.Duration {
	return tb.wall().Sub(time.Unix(tb.index[id].Since, 0))
}

// lastTerms returns the terms of the last attempt at the keyset with this name, or nil. If
// several keysets had the name, it is the one that this node took part in last.
func (tb *table) lastTerms(name string) (last *protocol.Terms) {
	for id, c := range tb.attempts {
		t := c.attempt.Terms()
		switch {
		case t.Name != name, c.attempt.Refused(): // a liar's wish must not become this node's
		case last == nil, id.Keyset == last.Keyset && later(id, last), id.Keyset != last.Keyset && tb.age(id) < tb.age(keygen.IDOf(last)):
			last = t
		}
	}
	return last
}

// lastAttempt returns the number of the highest attempt at an epoch that this node took
// part in.
func (tb *table) lastAttempt(keyset protocol.KeysetID, epoch uint16) (last uint16) {
	for id := range tb.attempts {
		if id.Keyset == keyset && id.Epoch == epoch {
			last = max(last, id.Attempt)
		}
	}
	return last
}

// nextEpoch returns the next epoch number under which this node has certified no keys.
func (tb *table) nextEpoch(base *protocol.Certificate) uint16 {
	next := base.Epoch + 1
	for id, c := range tb.attempts {
		if id.Keyset == base.Keyset && id.Epoch >= next && c.attempt.Certified() {
			next = id.Epoch + 1
		}
	}
	return next
}

// epochOf returns a retired or destroyed epoch of the keyset with this name.
func (tb *table) epochOf(name string, epoch uint16) (keygen.ID, *ceremony, error) {
	served := tb.served(name)
	if served == nil {
		return keygen.ID{}, nil, fmt.Errorf("%w: %s", admin.ErrUnknownKeyset, name)
	}
	if t := served.attempt.Terms(); epoch == t.Epoch {
		remedy := "`tae-node keyset rotate " + name + "` must create a successor first"
		switch epoch {
		case math.MaxUint16:
			remedy = "it has no successor, so re-encrypt its objects under a new keyset"
		case t.LastEpoch():
			remedy = "`tae-node keyset rotate " + name + " --new-era` must create a successor first"
		}
		return keygen.ID{}, nil, fmt.Errorf("%w: epoch %d is the active one; %s", admin.ErrUsage, epoch, remedy)
	}
	var found *ceremony
	active := served.attempt.Certificate()
	for id, c := range tb.byKeyset[active.Keyset] {
		p := c.attempt.Phase()
		held := p == keygen.Complete || p == keygen.Destroyed || c.attempt.GivenUp() && c.attempt.Holds()
		// An interrupted joint reshare leaves files of two generations.
		if id.Epoch == epoch && held && (found == nil || p == keygen.Complete && (found.attempt.Phase() != p || sameSharing(c.attempt.Certificate(), active))) {
			found = c
		}
	}
	if found != nil {
		return keygen.IDOf(found.attempt.Terms()), found, nil
	}
	return keygen.ID{}, nil, fmt.Errorf("%w: this node holds no epoch %d of keyset %s", admin.ErrUnknownKeyset, epoch, name)
}

// destroyedEpochs returns the epochs that t members have destroyed.
func (tb *table) destroyedEpochs(keyset protocol.KeysetID) (epochs []uint16) {
	for id, c := range tb.attempts {
		if id.Keyset == keyset && c.attempt.Certificate() != nil && len(c.attempt.DestroyedBy()) >= c.attempt.Terms().T {
			epochs = append(epochs, id.Epoch)
		}
	}
	slices.Sort(epochs)
	return slices.Compact(epochs)
}

func (tb *table) runningAttempts() (ids []keygen.ID) {
	for id, c := range tb.attempts {
		if !c.running() {
			continue
		}
		// After a replacement, the lost member will never say that it has destroyed an
		// epoch of the version before.
		newest := tb.newestOrTombstone(id.Keyset)
		if before := newest != nil && c.attempt.Terms().Suite == protocol.SuiteTAE1 && c.attempt.Terms().Version < newest.attempt.Terms().Version; before && c.attempt.Phase() == keygen.Destroyed {
			continue
		}
		// Nor will a node that has been removed from the cluster.
		listed := func(member int) bool { return tb.roster.Place(c.attempt.Terms(), member) > 0 }
		if c.attempt.Phase() == keygen.Destroyed && !slices.ContainsFunc(c.attempt.Missing(), listed) {
			continue
		}
		ids = append(ids, id)
	}
	return ids
}

// countedKeysets returns the newest certificates of the keysets with mode lattice.
func (tb *table) countedKeysets() (certs []*protocol.Certificate) {
	for id, c := range tb.attempts {
		if c == tb.newest(id.Keyset) && c.attempt.Phase() == keygen.Complete && c.attempt.Terms().Modes.Has(protocol.ModeLattice) {
			certs = append(certs, c.attempt.Certificate())
		}
	}
	return certs
}

// joined returns how many new keysets of a member auto_accept has joined in the last hour, or
// before and still need other members.
func (tb *table) joined(proposer [32]byte) (count int) {
	for _, c := range tb.attempts {
		if c.proposer == proposer && (time.Since(c.joined) < time.Hour || c.running()) {
			count++
		}
	}
	return count
}

// lost reports whether an unusable file may have an epoch that is newer than the newest
// one here. Files of earlier epochs do not matter. Otherwise an epoch that was destroyed,
// whose certificate nobody shows any more, would keep this node, and so all others, from
// making a next epoch.
func (tb *table) lost(keyset protocol.KeysetID) bool {
	newest := tb.newest(keyset)
	for id := range tb.damaged {
		if id.Keyset == keyset && (newest == nil || later(id, newest.attempt.Terms())) {
			return true
		}
	}
	for id, c := range tb.byKeyset[keyset] { // a newcomer must not serve an earlier epoch as the active one
		if c.attempt.Phase() == keygen.AwaitKeys && newest != nil && later(id, newest.attempt.Terms()) {
			return true
		}
	}
	return false
}

// anyDamaged reports whether a file of the keyset cannot be used. A repair gets its keys
// back, or forgets it if this node has left the keyset.
func (tb *table) anyDamaged(name string) bool {
	for id := range tb.damaged {
		if lost := tb.nameOf(id); lost == name || lost == "" {
			return true
		}
	}
	return false
}

// lostFiles returns the attempts at keysets with this name whose files are missing or
// damaged. It leaves out files that cannot be read for another reason, which may pass.
func (tb *table) lostFiles(name string) (ids []keygen.ID) {
	for id := range tb.damaged {
		if lost := tb.nameOf(id); lost != name && lost != "" || tb.attempts[id] != nil {
			continue
		}
		if _, err := tb.sealer.Read(store.FileOf(id)); errors.Is(err, fs.ErrNotExist) || errors.Is(err, store.ErrDamaged) {
			ids = append(ids, id)
		}
	}
	return ids
}

// unfinished reports whether a keyset with this name is being made here, or may be in a
// lost file. Then this node cannot say that there is none.
func (tb *table) unfinished(name string) bool {
	for id := range tb.damaged {
		if lost := tb.nameOf(id); lost == name || lost == "" {
			return true
		}
	}
	for _, c := range tb.attempts {
		if c.attempt.Terms().Name == name && c.running() && !c.over() {
			return true
		}
	}
	return false
}

// awaitsKeys reports whether this node is a newcomer to a keyset with this name and has no
// keys yet.
func (tb *table) awaitsKeys(name string) bool {
	for _, c := range tb.attempts {
		if c.attempt.Terms().Name == name && c.attempt.Phase() == keygen.AwaitKeys {
			return true
		}
	}
	return false
}

// outdated reports whether this node has keys of the same epoch under a later attempt.
func (tb *table) outdated(id keygen.ID) bool {
	if now := tb.resharedAs(id.Keyset, id.Epoch); now != nil && now.Attempt > id.Attempt {
		return true
	}
	for other, c := range tb.attempts {
		if other.Keyset != id.Keyset || other.Epoch != id.Epoch || other.Attempt <= id.Attempt {
			continue
		}
		p := c.attempt.Phase()
		if p == keygen.Left && c.attempt.Terms().Suite == protocol.SuiteTAE1 {
			continue // the operator decides; the file may also be readable again later
		}
		if c == tb.newest(id.Keyset) || p == keygen.Complete && c.attempt.Certificate().Replacement != nil {
			return true
		}
	}
	return false
}
