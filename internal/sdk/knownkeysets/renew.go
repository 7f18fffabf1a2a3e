package knownkeysets

import (
	"slices"

	"github.com/tae/tae/protocol"
)

// A Claim is a node's statement that it now serves a verified certificate.
type Claim struct {
	Node [32]byte
	Cert *protocol.Certificate
}

// A renewal replaces the record of one keyset by that of another with the same name.
type renewal struct {
	former protocol.KeysetID
	record record
}

// Renew replaces the record of a keyset that was created again under its name, if the claims
// of distinct nodes prove that. It returns the new keyset's certificate, or nil. If the write
// fails, it returns the error too, and the new record holds for this process only.
func (s *Store) Renew(name string, claims []Claim) (*protocol.Certificate, error) {
	if s == nil {
		return nil, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writeBacklog() // a renewal replaces a line of the file
	r, known, err := s.lookup(name)
	if !known {
		return nil, err
	}
	cert := r.recreated(claims)
	if cert == nil {
		return nil, nil
	}
	s.unwritten[name] = renewal{s.stored.records[name].id, recordOf(cert)}
	if err := s.store(nil); err != nil {
		return cert, err
	}
	clear(s.unwritten)
	return cert, nil
}

// recreated returns the certificate of another keyset that takes the place of r, or nil.
// Signatures alone do not suffice: honest members also signed keysets that were deleted since,
// and others may have kept their shares.
func (r record) recreated(claims []Claim) *protocol.Certificate {
	if r.quorumIn(r.servers(claims)) { // it was not deleted
		return nil
	}
	for _, c := range claims {
		other := recordOf(c.Cert)
		if other.id != r.id && other.t >= r.t && r.quorumIn(other.servers(claims)) {
			return c.Cert
		}
	}
	return nil
}

// servers returns the members of r that claim to serve it, in any epoch.
func (r record) servers(claims []Claim) (nodes [][32]byte) {
	for _, c := range claims {
		if r.describes(c.Cert) && slices.Contains(r.members, c.Node) {
			nodes = append(nodes, c.Node)
		}
	}
	return nodes
}
