package keysets

import (
	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// A lying member may have completed the certificate of a replacement that all others have
// given up. Some nodes have not seen how the attempt ended: the replaced member, one that
// was restored from a backup, and one that gave up while others completed it. Such a node
// adopts the certificate only if t of its members say that they hold it. One of these is
// honest, and an honest holder never gives up (docs/spec.md section 10.8).

// holdersOf returns the sender of a message with a certificate if it says that it holds
// the certificate, and else nothing.
func holdersOf(peer int, e *peer.Exchange) []int {
	if e.Phase == keygen.Complete || e.Phase == keygen.AwaitKeys {
		return []int{peer}
	}
	return nil
}

// mayTake reports whether this node may adopt a certificate. It may if the certificate is
// not that of a replacement, if this node waits for it, or if t of its members hold it.
// places are further nodes that say that they hold it.
func (g *gossip) mayTake(cert *protocol.Certificate, places []int) bool {
	if g.table.byKeyset[cert.Keyset] == nil {
		return false // it follows nothing here, and a member could make up any number of them
	}
	if c := g.table.attempts[keygen.IDOf(&cert.Terms)]; c != nil && c.attempt.Phase() == keygen.AwaitCertificates && c.attempt.Terms().Digest() == cert.Terms.Digest() {
		return true
	}
	verified := false
	for _, place := range places {
		key := g.roster.Node(place).Key
		if g.holders[cert.Keyset].Noted(cert, key) {
			continue
		}
		if !verified {
			if _, err := cert.VerifyAmong(g.roster.Keys()); err != nil {
				return false
			}
			verified = true
		}
		if g.holders[cert.Keyset] == nil {
			g.holders[cert.Keyset] = protocol.Holders{}
		}
		g.holders[cert.Keyset].Note(cert, key)
	}
	return g.holders[cert.Keyset].Enough(cert)
}

// heldByOthers reports whether t members, or all others, have said that they hold a verified
// certificate. holders say so now. The operators of the others may have had the keys of an epoch
// erased that was given up. A liar that completed it alone could otherwise keep this node, which
// has forgotten that or was restored from a backup, from serving for ever.
func (g *gossip) heldByOthers(cert *protocol.Certificate, holders []int) bool {
	return g.noteHolders(cert, holders).Size() >= min(cert.T, cert.N-1)
}

// noteHolders adds the nodes that say that they hold a verified certificate, and returns all
// members that have said so.
func (g *gossip) noteHolders(cert *protocol.Certificate, holders []int) dprf.Set {
	by := g.heldBy[cert.Digest()]
	for _, place := range holders {
		if i := g.roster.Position(&cert.Terms, place); i > 0 {
			by |= dprf.SetOf(i)
		}
	}
	g.heldBy[cert.Digest()] = by
	return by
}
