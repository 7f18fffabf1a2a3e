package keysets

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// freeAttempt returns the lowest number for a replacement. Those of attempts that were never
// signed here are only left out: a member that is to be replaced could otherwise propose
// something under a high number, and the next one would be too far for all who have not
// seen that.
func (tb *table) freeAttempt(keyset protocol.KeysetID) uint16 {
	var last uint16
	used := map[uint16]bool{}
	for id, c := range tb.attempts {
		if id.Keyset == keyset && !c.unsigned() {
			last = max(last, id.Attempt)
		}
		used[id.Attempt] = used[id.Attempt] || id.Keyset == keyset
	}
	for last++; used[last]; {
		last++
	}
	return last
}

// liveCertificates returns the certificates of the epochs whose keys this node holds,
// under the newest version. It returns an error if only some members have destroyed an
// epoch, since that epoch is then neither live nor gone. The lost member does not count
// for this.
func (tb *table) liveCertificates(keyset protocol.KeysetID, lost int) (live []*protocol.Certificate, err error) {
	newest := tb.newest(keyset)
	if newest == nil || newest.attempt.Phase() != keygen.Complete {
		return nil, errors.New("this node does not hold the keys of the active epoch")
	}
	for id, c := range tb.attempts {
		if id.Keyset != keyset || c.attempt.Phase() != keygen.Complete || c.attempt.Terms().Version != newest.attempt.Terms().Version {
			continue
		}
		gone := slices.DeleteFunc(c.attempt.DestroyedBy(), func(i int) bool { return i == lost })
		if len(gone) > 0 {
			return nil, fmt.Errorf("%w: epoch %d is destroyed on %s but not on this node; first run `tae-node keyset destroy %s --epoch %[2]d` on every member", admin.ErrUsage, id.Epoch,
				strings.Join(tb.roster.MemberNames(c.attempt.Terms(), gone), ", "), c.attempt.Terms().Name)
		}
		live = append(live, c.attempt.Certificate())
	}
	return live, nil
}

// replacing reports whether a replacement of a member of the keyset is under way here.
// Until it is over, this node signs nothing under the version before, and does not
// destroy the epochs that the replacement lists.
func (tb *table) replacing(keyset protocol.KeysetID) bool {
	for id, c := range tb.attempts {
		if id.Keyset == keyset && c.attempt.Replaces() && c.running() {
			return true
		}
	}
	return false
}

// replacedBy returns the certificate of the newest complete replacement of the keyset, or
// nil if there is none under its newest version.
func (tb *table) replacedBy(keyset protocol.KeysetID) (last *protocol.Certificate) {
	newest := tb.newest(keyset)
	if newest == nil || newest.attempt.Phase() != keygen.Complete {
		return nil
	}
	for _, c := range tb.byKeyset[keyset] {
		if c.attempt.Phase() != keygen.Complete {
			continue
		}
		cert := c.attempt.Certificate()
		if cert.Replacement != nil && cert.Version == newest.attempt.Terms().Version && (last == nil || cert.Attempt > last.Attempt) {
			last = cert
		}
	}
	return last
}

// overtakenKeys reports whether the keys of an attempt are of a lower version than the
// newest replacement. They were then carried over, or their epoch is over.
func (tb *table) overtakenKeys(id keygen.ID, c *ceremony) bool {
	r := tb.replacedBy(id.Keyset)
	if r == nil || c.attempt.Phase() != keygen.Complete || !overtakes(c.attempt.Certificate(), r) {
		return false
	}
	cert, err := c.attempt.Certificate().Replace(&r.Terms, r.Replacement)
	return err == nil && tb.attempts[keygen.IDOf(&cert.Terms)] != nil
}

// lacksListed reports whether this node took another's place and lacks the keys of an
// epoch that was live then.
func (tb *table) lacksListed(keyset protocol.KeysetID) bool {
	cert := tb.replacedBy(keyset)
	if cert == nil || tb.roster.OwnIndex(&cert.Terms) != cert.Replacement.Index {
		return false
	}
	for _, e := range cert.Replacement.Live {
		if tb.attempts[keygen.ID{Keyset: keyset, Epoch: e.Epoch, Attempt: cert.Attempt}] == nil {
			return true
		}
	}
	return false
}

// keptEpochs returns the epochs whose keys a replaced node still has.
func (tb *table) keptEpochs(keyset protocol.KeysetID) (kept []string) {
	var epochs []int
	for id, c := range tb.attempts {
		if id.Keyset == keyset && c.attempt.Phase() == keygen.Complete {
			epochs = append(epochs, int(id.Epoch))
		}
	}
	slices.Sort(epochs)
	for _, e := range epochs {
		kept = append(kept, strconv.Itoa(e))
	}
	return kept
}

// overtakes reports whether the replacement r takes the place of the certificate c of a
// complete epoch. That is so if c has a lower version, or belongs to a replacement under
// the same version that was given up.
func overtakes(c, r *protocol.Certificate) bool {
	return c.Version < r.Version || c.Version == r.Version && c.Replacement != nil && c.Attempt < r.Attempt
}
