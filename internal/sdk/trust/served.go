package trust

import (
	"fmt"
	"slices"

	"github.com/tae/tae/protocol"
)

// A running client never goes back from an epoch under which a quorum has served it, since the keys of
// an earlier one may be stolen (docs/spec/running-clients.md, rule 1).

// sameKeys reports whether two certificates are of one epoch with the same keys, whoever holds the shares.
func sameKeys(a, b *protocol.Certificate) bool {
	if a.Keyset != b.Keyset || a.Suite != b.Suite || a.Epoch != b.Epoch {
		return false
	}
	if a.Suite == protocol.SuiteTAE3 {
		return a.KeyPoly[0] == b.KeyPoly[0] && a.SigPoly[0] == b.SigPoly[0]
	}
	return a.OriginDigest() == b.OriginDigest()
}

// Continues reports whether cert has the keys of base, or is of a later epoch of the same keyset.
func Continues(cert, base *protocol.Certificate) bool {
	return cert.Keyset == base.Keyset && cert.Suite == base.Suite && cert.Epoch > base.Epoch || sameKeys(cert, base)
}

// A floor has a keyset's certificates of the highest served epoch, one for each list of members. With only
// one in all, a forgery would displace the genuine one, and nothing would remain once it is discarded.
// A floor is never changed in place.
type floor []*protocol.Certificate

// with returns the floor after a quorum has served cert.
func (f floor) with(cert *protocol.Certificate) floor {
	sameMembers := func(served *protocol.Certificate) bool { return slices.Equal(served.Members, cert.Members) }
	if i := slices.IndexFunc(f, sameMembers); i >= 0 && f[i].Epoch >= cert.Epoch {
		return f
	}
	return append(slices.DeleteFunc(slices.Clone(f), sameMembers), cert)
}

// check returns an error that matches ErrLost unless cert may become the client's newest certificate.
func (f floor) check(cert *protocol.Certificate) error {
	for _, served := range f {
		if !Continues(cert, served) {
			return fmt.Errorf("a certificate of epoch %d of keyset %s lacks the keys of epoch %d that this client has used; %w (%s)",
				cert.Epoch, cert.Name, served.Epoch, ErrLost, lostRunbook)
		}
	}
	return nil
}

// Served records that a quorum has served an operation under cert. So it was complete for
// honest nodes, and nobody goes on from the one before it.
func (c *Cache) Served(cert *protocol.Certificate) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.raiseFloor(cert)
	if k := c.keysets[cert.Name]; k != nil && k.newest == cert {
		k.before, k.served = nil, true
	}
}

// raiseFloor adds cert to the floor, here and in the heir. The caller holds mu.
func (c *Cache) raiseFloor(cert *protocol.Certificate) {
	c.floors[cert.Name] = c.floors[cert.Name].with(cert)
	if newest := c.newest(cert.Name); newest != nil && newest.Keyset == cert.Keyset && newest.Epoch < cert.Epoch {
		// The client gave cert up, or was reloaded, while the operation was under way. On an error, a later epoch has been served.
		delete(c.dead, cert.Digest())
		_ = c.setNewest(&keysetCerts{newest: cert, served: true, older: map[uint16]*olderCert{}})
	}
	if c.heir != nil {
		c.heir.inheritFloor(cert)
	}
}

// HandOver binds the cache of a reloaded client to the epochs under which this one has been served, and will
// be. Operations go on during a reload and after it, so the copy that the heir began with is not enough.
func (c *Cache) HandOver(heir *Cache) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.heir = heir
	for _, f := range c.floors {
		for _, cert := range f {
			heir.inheritFloor(cert)
		}
	}
}

// inheritFloor is raiseFloor for a certificate of the previous client, unless this one's files rule it out.
func (c *Cache) inheritFloor(cert *protocol.Certificate) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.roster.Load()
	neverListed := func(key [32]byte) bool { return r.place(key) == 0 }
	if r.vouches(cert.Members) && !slices.ContainsFunc(cert.Members, neverListed) {
		c.raiseFloor(cert)
	}
}

// setNewest is the only way in which a keyset gets another newest certificate. The caller holds mu.
func (c *Cache) setNewest(k *keysetCerts) error {
	cert := k.newest
	f := c.floors[cert.Name]
	if err := f.check(cert); err != nil {
		return err
	}
	if slices.ContainsFunc(f, func(served *protocol.Certificate) bool { return sameKeys(cert, served) }) {
		c.floors[cert.Name] = f.with(cert) // which outlasts a cluster file without the former members
	}
	c.put(cert.Name, k)
	return nil
}

// candidates leaves out the certificates below the floor, so that one stale node with a higher version
// does not hide those of the others. If all are below it, it returns all, and follow decides.
func (c *Cache) candidates(name string, shown []shownBy) []shownBy {
	c.mu.Lock()
	f := c.floors[name]
	c.mu.Unlock()
	above := slices.DeleteFunc(slices.Clone(shown), func(s shownBy) bool { return f.check(s.cert) != nil })
	if len(above) == 0 {
		return shown
	}
	return above
}
