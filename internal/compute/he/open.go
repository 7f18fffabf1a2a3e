package he

import (
	"math/big"

	"github.com/tuneinsight/lattigo/v6/ring"

	"github.com/tae/tae/internal/crypto/labelhash"
)

// A Result is an encrypted output. It has no decoder, so a node can open only what it
// evaluated itself. It is immutable.
type Result struct {
	c0     ring.Poly // coefficients
	c1     ring.Poly // NTT form
	sum    bool
	digest [32]byte
}

// newResult takes over c, which is in NTT form.
func newResult(c ciphertext, sum bool) *Result {
	r := &Result{c0: c[0], c1: *c[1].CopyNew(), sum: sum}
	var kind byte
	if sum {
		kind = 1
	}
	h, buf := labelhash.New(labelResult).Byte(kind), make([]byte, 0, PolySize)
	for _, p := range c {
		ringQ().INTT(p, p)
		h.Fixed(appendPoly(buf, p, N))
	}
	r.digest = h.Sum()
	return r
}

// opened returns the number of coefficients in a part. The first determines the total; the
// others would reveal the rows.
func opened(sum bool) int {
	if sum {
		return 1
	}
	return N
}

// PartSize returns the length of a part in bytes.
func PartSize(sum bool) int { return limbs * 8 * opened(sum) }

// Part returns the share's partial decryption p_D. Its flood is a function of share and
// result: a fresh one could be averaged away, and a fixed one subtracted.
func (s Share) Part(r *Result) []byte {
	p := s.times(r.c1)
	defer p.Zero()
	addFlood(p, s.hash(labelFlood).Fixed(r.digest[:]).Sum(), opened(r.sum))
	if s.Number == 0 {
		ringQ().Add(p, r.c0, p)
	}
	return appendPoly(make([]byte, 0, PartSize(r.sum)), p, opened(r.sum))
}

// Open combines the parts of all shares into N rows, or with sum into their total.
func Open(parts [][]byte, sum bool) ([]int64, error) {
	p, err := sumEncoded(parts, opened(sum))
	if err != nil {
		return nil, err
	}
	defer p.Zero()
	message, crt, t := make([]uint64, opened(sum)), newCRT(), big.NewInt(T)
	defer clear(message)
	var quotient, rest big.Int
	for k := range message {
		quotient.DivMod(crt.coefficient(p, k), t, &rest)
		message[k] = rest.Uint64()
	}
	if sum {
		message[0] = ring.BRed(message[0], N, T, ringT().BRedConstant)
	} else {
		ringT().NTT(message, message)
	}
	return centerAll(message), nil
}

// A crt reconstructs integers from their residues.
type crt struct {
	half                      big.Int
	basis                     [limbs]big.Int
	word, product, sum, value big.Int
}

func newCRT() *crt {
	c, modulus := new(crt), ringQ().Modulus()
	c.half.Rsh(modulus, 1)
	for i := range c.basis {
		q := new(big.Int).SetUint64(moduli[i])
		others := new(big.Int).Quo(modulus, q)
		c.basis[i].Mul(others, new(big.Int).ModInverse(others, q))
	}
	return c
}

// coefficient returns coefficient k, centered mod Q and valid until the next call.
func (c *crt) coefficient(p ring.Poly, k int) *big.Int {
	c.sum.Set(&c.half)
	for i := range c.basis {
		c.sum.Add(&c.sum, c.product.Mul(&c.basis[i], c.word.SetUint64(p.Coeffs[i][k])))
	}
	c.product.QuoRem(&c.sum, ringQ().Modulus(), &c.value)
	return c.value.Sub(&c.value, &c.half)
}
