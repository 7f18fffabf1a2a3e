package he

import (
	"crypto/rand"
	"fmt"

	"github.com/tuneinsight/lattigo/v6/ring"

	"github.com/tae/tae/internal/crypto/labelhash"
	"github.com/tae/tae/internal/secret"
)

const (
	labelA      = "tae/v1/compute/a"
	labelSecret = "tae/v1/compute/secret"
	labelError  = "tae/v1/compute/error"
	labelFlood  = "tae/v1/compute/flood"
	labelResult = "tae/v1/compute/result"
)

// A KeyID names the key of one batch of one dataset.
type KeyID [32]byte

// uniform returns the public polynomial a in NTT form. No function takes a from its caller,
// because a chosen or second one would reveal the secret.
func (id KeyID) uniform() ring.Poly {
	a := sampleUniform(labelhash.New(labelA).Fixed(id[:]).Sum())
	ringQ().NTT(a, a)
	return a
}

// A Share is one summand of a secret key.
type Share struct {
	ID     KeyID
	Number int          // of the replicated key, from 0
	Seed   secret.Bytes // x_D, 32 bytes
}

func (s Share) hash(label string) labelhash.Hash {
	return labelhash.New(label).Fixed(s.Seed.Expose()).Fixed(s.ID[:])
}

// times returns the coefficients of p*s_D, for p in NTT form.
func (s Share) times(p ring.Poly) ring.Poly {
	product := ringQ().NewPoly()
	setSecret(product, s.hash(labelSecret).Sum())
	multiply(product, p, product)
	return product
}

// Public returns the share's summand b_D of the public key.
func (s Share) Public() []byte { return s.public(s.ID.uniform()) }

func (s Share) public(a ring.Poly) []byte {
	product, b := s.times(a), ringQ().NewPoly()
	defer product.Zero()
	addError(b, s.hash(labelError).Sum())
	ringQ().Sub(b, product, b)
	return appendPoly(make([]byte, 0, PolySize), b, N)
}

// A PublicKey encrypts columns. It is safe for concurrent use.
type PublicKey struct {
	zero ciphertext // (b, a) in NTT form
}

// NewPublicKey adds up the Public values of all shares, which the caller must have verified.
func NewPublicKey(id KeyID, parts [][]byte) (*PublicKey, error) {
	b, err := sumEncoded(parts, N)
	if err != nil {
		return nil, err
	}
	ringQ().NTT(b, b)
	return &PublicKey{ciphertext{b, id.uniform()}}, nil
}

// Encrypt returns the pieces of a column of at most N values up to ±MaxValue.
func (k *PublicKey) Encrypt(rows []int64) ([][]byte, error) {
	return k.encrypt(rows, func() (seed [32]byte) {
		rand.Read(seed[:])
		return seed
	})
}

func (k *PublicKey) encrypt(rows []int64, seed func() [32]byte) ([][]byte, error) {
	message, err := encodeRows(rows)
	if err != nil {
		return nil, err
	}
	defer clear(message)
	u, c := ringQ().NewPoly(), ringQ().NewPoly()
	defer u.Zero()
	pieces := make([][]byte, Pieces)
	for index := range pieces {
		h, j := index/digits, index%digits
		setSecret(u, seed())
		pieces[index] = make([]byte, 0, PieceSize)
		for component, public := range k.zero {
			multiply(c, public, u)
			addError(c, seed())
			if component == h {
				for _, i := range []int{2 * j, 2*j + 1} { // g_j is 1 in these limbs and 0 in the others
					addScaled(ringQ().SubRings[i], c.Coeffs[i], message, 1)
				}
			}
			pieces[index] = appendPoly(pieces[index], c, N)
		}
	}
	return pieces, nil
}

// encodeRows returns the centered coefficients of the polynomial whose slots are rows.
func encodeRows(rows []int64) ([]int64, error) {
	if len(rows) > N {
		return nil, fmt.Errorf("%d rows; the limit is %d", len(rows), N)
	}
	slots := make([]uint64, N)
	defer clear(slots)
	for k, v := range rows {
		if v < -MaxValue || v > MaxValue {
			return nil, fmt.Errorf("row %d exceeds the plaintext modulus", k)
		}
		slots[k] = residue(v, T)
	}
	ringT().INTT(slots, slots)
	return centerAll(slots), nil
}

func centerAll(residues []uint64) []int64 {
	values := make([]int64, len(residues))
	for k, v := range residues {
		values[k] = centered(v)
	}
	return values
}
