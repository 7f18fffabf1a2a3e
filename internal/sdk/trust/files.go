package trust

import (
	"cmp"
	"context"
	"slices"

	"github.com/tae/tae/internal/cluster/nodelist"
	"github.com/tae/tae/protocol"
)

// A client's files overrule what it has learned (docs/spec/running-clients.md, rule 2).

// vouches reports whether an honest node is among the signers of a certificate, by the client's own measure.
func (r *Roster) vouches(signers [][32]byte) bool {
	listed := 0
	for _, n := range r.list.Nodes {
		if slices.Contains(signers, [32]byte(n.Key)) {
			listed++
		}
	}
	return listed >= min(r.minThreshold, len(r.listed))
}

// applyClusterFile checks the certificates and records again, once the roster has the list of a new cluster file.
func (v *View) applyClusterFile(configured *nodelist.List) {
	v.applying.Lock()
	defer v.applying.Unlock()
	v.discardCertificates()
	v.records.SetNodes(configured.Keys())
	v.discardRecords(configured)
}

// discardRecords spares a record for which the cluster file vouches, since a learned list must not end one.
func (v *View) discardRecords(configured *nodelist.List) {
	present, ofFile := v.roster.Load(), new(Roster).with(configured, v.config.MinThreshold)
	v.records.Discard(func(members [][32]byte) bool { return !present.vouches(members) && !ofFile.vouches(members) })
}

func (v *View) discardCertificates() {
	for _, cert := range v.Certs.discardUnvouched() {
		v.warnings.Warn("discarded a certificate that too few of the listed nodes have signed", "keyset", cert.Name, "epoch", cert.Epoch)
	}
}

// discardUnvouched forgets every certificate for which the roster does not vouch, and returns those that
// were the newest of their keysets. Earlier epochs have the same members, and share their fate.
func (c *Cache) discardUnvouched() (newest []*protocol.Certificate) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.roster.Load()
	unvouched := func(cert *protocol.Certificate) bool { return !r.vouches(cert.Members) }
	for name, f := range c.floors {
		c.floors[name] = slices.DeleteFunc(slices.Clone(f), unvouched)
	}
	for name, k := range c.keysets {
		if unvouched(k.newest) {
			c.put(name, nil)
			delete(c.notAdopted, name)
			c.discarded[name] = k.newest
			newest = append(newest, k.newest)
		}
		for ; k != nil; k = k.before {
			if k.before != nil && unvouched(k.before.newest) {
				k.before = nil
			}
		}
	}
	return newest
}

// Discarded reports whether an operation must give up a certificate that it got earlier: the client no longer
// holds it, and too few of the listed nodes have signed it.
func (c *Cache) Discarded(cert *protocol.Certificate) bool {
	return !c.roster.Load().vouches(cert.Members) && !c.has(cert)
}

// Disowned reports whether the client's files have ruled out a certificate, and the nodes show no other with its
// keys, as they would after a reshare. An object that was made under it may then be open to forgers alone.
func (v *View) Disowned(ctx context.Context, cert *protocol.Certificate) bool {
	if !v.Certs.Discarded(cert) || !v.Certs.everDiscarded(cert.Name) {
		return false
	}
	now, err := v.EpochCertificate(ctx, cert, cert.Epoch)
	return err != nil || !sameKeys(now, cert)
}

// everDiscarded reports whether files, and not just a learned list, have ruled out a certificate of the keyset.
func (c *Cache) everDiscarded(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.discarded[name] != nil
}

// Last is Known for an operation under way. Once it has returned a certificate it never returns nil, so the
// result may be Discarded.
func (c *Cache) Last(name string) *protocol.Certificate {
	c.mu.Lock()
	defer c.mu.Unlock()
	return cmp.Or(c.newest(name), c.discarded[name])
}
