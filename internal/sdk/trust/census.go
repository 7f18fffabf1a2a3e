package trust

import (
	"slices"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/protocol"
)

// This file has the decisions about a tae3 certificate that restored members may have lost
// (docs/spec/running-clients.md, rule 3). overrule.go asks the members, and acts on them.

// A Census is what the members of a certificate say about it.
type Census struct {
	// Replaced says that the client no longer holds the certificate, so an operation may succeed under another.
	Replaced bool

	cert    *protocol.Certificate
	newest  map[int]*protocol.Certificate // of each member that has responded; verified
	lost    dprf.Set                      // members that have lost cert
	keeping dprf.Set                      // those that have it, or a successor
	holding dprf.Set                      // those of keeping that have cert itself
}

func newCensus(cert *protocol.Certificate) *Census {
	return &Census{cert: cert, newest: map[int]*protocol.Certificate{}}
}

// hasLost reports whether a member that has own in place of cert has not got there by going on from cert.
func hasLost(own, cert *protocol.Certificate) bool {
	return own.Digest() != cert.Digest() && own.CheckSucceeds(cert) != nil
}

// add counts the certificates of one member, of which the first is its newest.
func (c *Census) add(node int, shown []*protocol.Certificate) {
	c.newest[node] = shown[0]
	own := shown[0]
	if i := slices.IndexFunc(shown, func(s *protocol.Certificate) bool { return s.Epoch == c.cert.Epoch }); i >= 0 {
		own = shown[i]
	}
	if hasLost(own, c.cert) {
		c.lost |= dprf.SetOf(node)
		return
	}
	c.keeping |= dprf.SetOf(node)
	if own.Digest() == c.cert.Digest() {
		c.holding |= dprf.SetOf(node)
	}
}

// Lost reports whether t members, and so an honest one, have lost the certificate.
func (c *Census) Lost() bool { return c.lost.Size() >= c.cert.T }

// Convicts reports whether a member's response had to verify under the certificate.
func (c *Census) Convicts(node int) bool { return c.holding.Has(node) || c.holding.Size() >= c.cert.T }

// Excuses reports whether the loss of the certificate explains why a member's response does not verify.
func (c *Census) Excuses(node int) bool { return !c.Convicts(node) && (c.lost.Has(node) || c.Lost()) }

// mayOverrule reports whether other may take the place of the client's newest certificate, if enough members agree.
func mayOverrule(other, newest *protocol.Certificate) bool {
	sameHolders := other.T == newest.T && slices.Equal(other.Members, newest.Members)
	return newest.Suite == protocol.SuiteTAE3 && sameHolders && !other.BornRetired() && Continues(other, newest)
}

// agreed returns the newest certificate of the members that have lost cert, if so many have the same
// that one is honest and no quorum remains. Otherwise it returns nil.
func (c *Census) agreed() *protocol.Certificate {
	votes := map[[32]byte]int{}
	for _, node := range c.lost.Nodes() {
		digest := c.newest[node].Digest()
		votes[digest]++
		if votes[digest] >= Overlap(c.cert) {
			return c.newest[node]
		}
	}
	return nil
}

// overruling returns the certificate that takes the place of the client's newest one, or nil. served says
// whether a quorum has served the client under newest.
func (c *Census) overruling(newest *protocol.Certificate, served bool) *protocol.Certificate {
	other := c.agreed()
	if other == nil || !mayOverrule(other, newest) {
		return nil
	}
	if lagging := !served && c.keeping != 0 && newest.Newer(other); lagging {
		return nil
	}
	return other
}

// mayShow reports whether the members may be shown the certificate. One that they have all lost
// would make them stop serving every client.
func (c *Census) mayShow(served bool) bool {
	if served {
		return c.keeping != 0 && c.lost.Size() < Overlap(c.cert)
	}
	for _, own := range c.newest {
		if own.Generation == c.cert.Generation && own.Epoch < c.cert.Epoch {
			return true // no node stops for an epoch on a client's word
		}
	}
	return c.keeping != 0
}
