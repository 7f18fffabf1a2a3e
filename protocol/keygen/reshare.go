package keygen

import (
	"crypto/ed25519"
	"errors"

	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/dkg"
)

// A reshare is an attempt at the same epoch under new terms. Only the new members take
// part. Those that hold a share of the base deal it; CheckReshare ensures that they are
// enough. An old member that leaves takes no part and may be down. A member that has
// certified keeps its new share until it holds a newer complete certificate (section
// 10.5).

// begin sets the certificate that the attempt starts from, and copies this node's old
// shares for a reshare.
func (a *Attempt) begin(base *protocol.Certificate, held []HeldEpoch) error {
	a.setBase(base)
	if !a.reshare() || base.Position(a.ownKey()) == 0 {
		return nil
	}
	for i := range a.epochCount() {
		if i >= len(held) || held[i].State == nil || held[i].State.phase != Complete || held[i].State.cert.Digest() != a.baseOf(i).Digest() {
			return errors.New("keygen: this node does not hold the shares that the proposal starts from")
		}
		for _, k := range held[i].State.keys {
			a.old = append(a.old, secret.Copy(k.Expose()))
		}
		if a.isJoint() && !held[i].Closed {
			a.joint.open |= 1 << i
		}
	}
	return nil
}

// baseOf returns the base of the attempt's i-th epoch.
func (a *Attempt) baseOf(i int) *protocol.Certificate {
	if a.isJoint() {
		return a.joint.bases[i]
	}
	return a.base
}

func (a *Attempt) setBase(base *protocol.Certificate) {
	a.base = base
	a.digest = agreed(a.terms, base)
	if a.isJoint() {
		a.digest = agreedJoint(a.terms, a.joint.bases)
	}
	if a.replaces() {
		a.digest, _ = agreedReplacement(a.terms, a.replacement, base) // cannot fail, since OpenProposal has checked it
	}
}

func (a *Attempt) ownKey() [32]byte { return [32]byte(a.publicKey()) }

// Base returns the certificate that the attempt starts from. It is nil for a first epoch,
// and for an attempt that was complete when it was read from disk.
func (a *Attempt) Base() *protocol.Certificate { return a.base }

// restoreBase finds the base in the stored proposal, and restores the old shares.
func (a *Attempt) restoreBase(list []*Statement) error {
	for _, s := range list {
		if s.Kind != Proposal || s.ID != IDOf(a.terms) {
			continue
		}
		terms, base, err := OpenProposal(s)
		if err == nil && terms.Digest() == a.terms.Digest() {
			a.replacement, a.joint.bases = ReplacementOf(s), JointBases(s)
			a.setBase(base)
			if a.phase == AwaitCommits && a.reshare() {
				a.old, a.keys = a.keys, nil
			}
			return nil
		}
	}
	return errState
}

func (a *Attempt) newRun(i int, seed secret.Bytes) (*dkg.Run, error) {
	p := dkg.Params{N: a.terms.N, T: a.terms.T, Self: a.self, Session: a.sessionOf(i)}
	if !a.reshare() {
		return dkg.New(p, seed)
	}
	o := dkg.Old{N: a.base.N, Public: &dkg.Public{DDH: a.baseOf(i).KeyPoly, BLS: a.baseOf(i).SigPoly}}
	for _, m := range a.terms.Members {
		o.Index = append(o.Index, a.base.Position(m))
	}
	if o.Index[a.self-1] > 0 {
		if len(a.old) != 2*a.epochCount() {
			return nil, errState
		}
		o.Share, o.BLSShare = a.old[2*i], a.old[2*i+1]
	}
	return dkg.NewReshare(p, o, seed)
}

// dropOld wipes this attempt's copy of the old shares. The state of the base keeps its
// own until the new certificate is complete.
func (a *Attempt) dropOld() {
	for _, k := range a.old {
		k.Wipe()
	}
	a.old = nil
}

// Forget wipes the keys of an attempt that a newer generation has replaced.
func (a *Attempt) Forget() { a.erase() }

// NewLeft returns the state of a node that a complete certificate does not name any more.
// With it the node still knows, and can show, which nodes serve the keyset.
func NewLeft(cert *protocol.Certificate, key ed25519.PrivateKey) *Attempt {
	a := newAttempt(&cert.Terms, 0, key)
	a.phase, a.cert = Left, cert
	return a
}
