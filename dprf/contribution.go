package dprf

import (
	"crypto/subtle"
	"fmt"

	"github.com/tae/tae/internal/crypto/labelhash"
	"github.com/tae/tae/internal/secret"
)

const (
	labelCommit   = "tae/v1/keygen/commit"
	labelEpochKey = "tae/v1/keygen/key"
	labelKeyCheck = "tae/v1/keygen/key-check"
)

// A Session identifies one attempt to make the keys of an epoch. Proposal is the digest
// of everything that the members agreed to. So contributions to one proposal are
// worthless for another.
type Session struct {
	Keyset   [16]byte
	Epoch    uint16
	Attempt  uint16
	Proposal [32]byte
}

func (s Session) hash(label string, d Set) labelhash.Hash {
	return labelhash.New(label).Fixed(s.Keyset[:]).Uint16(s.Epoch).Uint16(s.Attempt).Fixed(s.Proposal[:]).Uint64(uint64(d))
}

// Commit returns the sender's commitment to its contribution to the key of d. The
// contribution has 32 uniform bytes, so a hash both hides it and binds the sender to it.
func (s Session) Commit(sender int, d Set, contribution secret.Bytes) [32]byte {
	return s.hash(labelCommit, d).Byte(byte(sender)).Fixed(contribution.Expose()).Sum()
}

// CheckReveal reports whether contribution is the one that the sender has committed to.
func (s Session) CheckReveal(sender int, d Set, contribution secret.Bytes, commitment [32]byte) bool {
	if contribution.Len() != KeySize {
		return false
	}
	got := s.Commit(sender, d, contribution)
	return subtle.ConstantTimeCompare(got[:], commitment[:]) == 1
}

// Key computes the key of d, a hash of the contributions of all members of d, in
// ascending order of their indices. The key is uniform if one contribution is, since all
// members committed to theirs before any was revealed.
func (s Session) Key(d Set, contributions []secret.Bytes) (secret.Bytes, error) {
	if len(contributions) != d.Size() {
		return secret.Bytes{}, fmt.Errorf("dprf: %d contributions to the key of %v", len(contributions), d)
	}
	h := s.hash(labelEpochKey, d)
	for _, c := range contributions {
		if c.Len() != KeySize {
			return secret.Bytes{}, fmt.Errorf("dprf: a contribution to the key of %v has %d bytes, want %d", d, c.Len(), KeySize)
		}
		h.Fixed(c.Expose())
	}
	key := h.Sum()
	return secret.New(key[:]), nil
}

// KeyCheck returns a public value by which nodes see whether they hold the same key. It
// is a hash of the key, which has 32 uniform bytes, and says nothing else about it.
func (s Session) KeyCheck(d Set, key secret.Bytes) [32]byte {
	return s.hash(labelKeyCheck, d).Fixed(key.Expose()).Sum()
}
