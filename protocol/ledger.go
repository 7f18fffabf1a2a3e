package protocol

import (
	"encoding/binary"

	"github.com/tae/tae/dprf"
)

// DecryptionBudget is how many decryptions of one lattice object all nodes together
// answer. Whoever can alter the body and see whether it decrypts gradually learns its
// key. By estimate, 1,000 decryptions leave it about 200 bits of security, and about 4,400
// less than 128 (docs/spec/uae.md section 6.4).
const DecryptionBudget = 1000

// DecryptionLimits returns the share of one node in the budget, in all and for one
// client. A decryption needs an answer of one of the at least n-t+1 honest nodes.
func DecryptionLimits(n, t int) (all, client int) {
	all = DecryptionBudget / (n - t + 1)
	return all, all / 4
}

// A Ledger counts decryptions of lattice objects, by the first identity of the object,
// which a rotation does not change. It must have stored the counts durably when it returns.
// For each item it returns how many decryptions the client has left after this one. -1
// means that none was left; such an item is not counted. When it returns an error it has
// counted nothing. It must be safe for concurrent use.
type Ledger func(cert *Certificate, client ClientKey, items []Identity) (left []int, err error)

// WithLedger returns a copy of the server that counts decryptions. A server without a
// ledger refuses to decrypt lattice objects.
func (s *Server) WithLedger(l Ledger) *Server {
	c := *s
	c.ledger = l
	return &c
}

// spend counts the decryptions of the items whose proof and opening are good. It writes
// status: first a code for each item, then the number of decryptions left for each.
func (s *Server) spend(caller Caller, cert *Certificate, d *decryptItems, share *dprf.Share, status []byte) error {
	if s.ledger == nil {
		return refuse(CodeNotServing, "this node has no decryption ledger")
	}
	w := newWork()
	defer w.done()
	var items []Identity
	var at []int
	for i := range d.count {
		if d.check(share, w, i, 1); !w.accepted[0] {
			status[i] = byte(CodeBadProof)
			continue
		}
		items, at = append(items, d.opening(i).X0), append(at, i)
	}
	if len(items) == 0 {
		return nil
	}
	left, err := s.ledger(cert, caller.Key, items)
	if err != nil {
		return refuse(CodeNotServing, "this node cannot update its decryption ledger")
	}
	for j, i := range at {
		if left[j] < 0 {
			status[i] = byte(CodeSpent)
			continue
		}
		binary.BigEndian.PutUint16(status[d.count+2*i:], uint16(min(left[j], 1<<16-1)))
	}
	return nil
}
