package protocol

import "github.com/tae/tae/dprf"

// Holders records which members say that they hold the certificate of a replacement. A
// liar may have completed a certificate that all other members gave up, and it looks like
// any other. But t members hold a certificate only if it was not given up (docs/spec.md
// section 10.8). The key is the digest that the members signed once for all live epochs.
// It forgets all beyond 64 replacements, so keep one for each keyset. Not safe for concurrent use.
type Holders map[[32]byte]dprf.Set

// maxHolders bounds the number of replacements that are recorded.
const maxHolders = 64

// Note records that the node with this key says that it holds a certificate, which was
// verified. It ignores nodes that are not members of the certificate.
func (h Holders) Note(cert *Certificate, key [32]byte) {
	i := cert.Position(key)
	if cert.Replacement == nil || i == 0 {
		return
	}
	_, digest := cert.signed()
	if h[digest] == 0 && len(h) >= maxHolders {
		clear(h)
	}
	h[digest] |= dprf.SetOf(i)
}

// Noted reports whether Note would record nothing new.
func (h Holders) Noted(cert *Certificate, key [32]byte) bool {
	i := cert.Position(key)
	_, digest := cert.signed()
	return cert.Replacement == nil || i == 0 || h[digest].Has(i)
}

// Enough reports whether t members hold the certificate of a replacement. For other
// certificates it returns true: their signatures are enough.
func (h Holders) Enough(cert *Certificate) bool {
	if cert.Replacement == nil {
		return true
	}
	_, digest := cert.signed()
	return h[digest].Size() >= cert.T
}
