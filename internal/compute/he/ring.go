// Package he is the threshold homomorphic encryption of docs/spec/compute.md, without I/O.
// Columns are ring-GSW ciphertexts and results are BGV ciphertexts, so multiplication needs
// no evaluation key. Everything but Encrypt is deterministic and uses integers only: nodes
// on different processors must produce equal bytes.
package he

import (
	"encoding/binary"
	"errors"
	"sync"

	"github.com/tuneinsight/lattigo/v6/ring"
)

// The parameters. Other values need other labels: a key must never meet a second ring.
const (
	N        = 16384             // ring degree, and rows in a column
	T        = 72057594037370881 // plaintext modulus
	MaxValue = (T - 1) / 2       // magnitude of an input, coefficient or result

	// Within these limits the flood hides the noise and decryption cannot fail.
	MaxDegree = 3
	MaxTerms  = 32
	MaxKeys   = 21

	limbs  = 6
	digits = limbs / 2

	Pieces    = 2 * digits    // of a column
	PolySize  = limbs * N * 8 // bytes
	PieceSize = 2 * PolySize
)

var moduli = [limbs]uint64{
	1<<60 + 1 - 3<<15, 1<<60 + 1 - 5<<15, 1<<60 + 1 - 8<<15,
	1<<60 + 1 - 27<<15, 1<<60 + 1 - 57<<15, 1<<60 + 1 - 201<<15,
}

// The NTT tables are built on first use, since most processes never compute.
var (
	ringQ = sync.OnceValue(func() *ring.Ring { return newRing(moduli[:]...) })
	ringT = sync.OnceValue(func() *ring.SubRing { return newRing(T).SubRings[0] })
)

func newRing(primes ...uint64) *ring.Ring {
	r, err := ring.NewRing(N, primes)
	if err != nil {
		panic("internal error: " + err.Error())
	}
	return r
}

// ErrEncoding reports a polynomial of the wrong length or with an unreduced residue.
var ErrEncoding = errors.New("malformed polynomial")

// A ciphertext (c0, c1) decrypts as c0 + c1*s.
type ciphertext [2]ring.Poly

func newCiphertext() ciphertext { return ciphertext{ringQ().NewPoly(), ringQ().NewPoly()} }

// appendPoly encodes the first width coefficients.
func appendPoly(b []byte, p ring.Poly, width int) []byte {
	for _, limb := range p.Coeffs {
		for _, v := range limb[:width] {
			b = binary.BigEndian.AppendUint64(b, v)
		}
	}
	return b
}

func readPoly(p ring.Poly, b []byte, width int) error {
	if len(b) != limbs*width*8 {
		return ErrEncoding
	}
	for i, limb := range p.Coeffs {
		for k := range limb[:width] {
			if limb[k], b = binary.BigEndian.Uint64(b), b[8:]; limb[k] >= moduli[i] {
				return ErrEncoding
			}
		}
	}
	return nil
}

func sumEncoded(parts [][]byte, width int) (ring.Poly, error) {
	sum, p := ringQ().NewPoly(), ringQ().NewPoly()
	for _, part := range parts {
		if err := readPoly(p, part, width); err != nil {
			return ring.Poly{}, err
		}
		ringQ().Add(sum, p, sum)
	}
	return sum, nil
}

// residue returns v mod q for |v| < q, without a branch.
func residue(v int64, q uint64) uint64 { return uint64(v) + q&uint64(v>>63) }

// centered returns the representative of v mod T that is nearest to zero, without a branch.
func centered(v uint64) int64 { return int64(v) - T&((MaxValue-int64(v))>>63) }

func montgomery(s *ring.SubRing, v uint64) uint64 {
	return ring.MForm(v%s.Modulus, s.Modulus, s.BRedConstant)
}

// addScaled adds factor*small to one limb.
func addScaled(s *ring.SubRing, limb []uint64, small []int64, factor uint64) {
	q, inverse, f := s.Modulus, s.MRedConstant, montgomery(s, factor)
	for k, v := range small {
		limb[k] = ring.CRed(limb[k]+ring.MRed(residue(v, q), f, q, inverse), q)
	}
}

// multiply sets out to the coefficients of public*secret. Both factors are in NTT form, and
// the second in Montgomery form too.
func multiply(out, public, secret ring.Poly) {
	ringQ().MulCoeffsMontgomery(public, secret, out)
	ringQ().INTT(out, out)
}
