// Package bls12381 is a transparent pairing group with the interface of the library of that
// name: an element is its own discrete logarithm, the pairing multiplies, and nothing is
// hidden.
package bls12381

import (
	"crypto/sha512"
	"errors"
	"io"
	"math/big"

	"github.com/consensys/gnark-crypto/ecc"
	"github.com/consensys/gnark-crypto/ecc/bls12-381/fr"
)

// Sizes in bytes.
const (
	SizeOfG1AffineCompressed = 48
	SizeOfG2AffineCompressed = 96
)

var errEncoding = errors.New("bls12381: not canonical")

// G1Affine is an element of the group of signatures.
type G1Affine struct{ log fr.Element }

func (p *G1Affine) IsInfinity() bool             { return p.log.IsZero() }
func (p *G1Affine) Add(a, b *G1Affine) *G1Affine { p.log.Add(&a.log, &b.log); return p }

func (p *G1Affine) ScalarMultiplication(a *G1Affine, s *big.Int) *G1Affine {
	multiply(&p.log, &a.log, s)
	return p
}

func (p *G1Affine) MultiExp(points []G1Affine, s []fr.Element, _ ecc.MultiExpConfig) (*G1Affine, error) {
	var sum, term fr.Element
	for i := range points {
		sum.Add(&sum, term.Mul(&points[i].log, &s[i]))
	}
	p.log = sum
	return p, nil
}

func (p *G1Affine) Bytes() (out [SizeOfG1AffineCompressed]byte) {
	encode(out[:], &p.log)
	return out
}

func (p *G1Affine) SetBytes(b []byte) (int, error) {
	return SizeOfG1AffineCompressed, decode(&p.log, b, SizeOfG1AffineCompressed)
}

// IsInSubGroup is true: there is nothing outside.
func (p *G1Affine) IsInSubGroup() bool { return true }

// ClearCofactor copies, for the same reason.
func (p *G1Affine) ClearCofactor(a *G1Affine) *G1Affine { p.log = a.log; return p }

func (p *G1Affine) Neg(a *G1Affine) *G1Affine       { p.log.Neg(&a.log); return p }
func (p *G1Affine) FromJacobian(a *G1Jac) *G1Affine { p.log = a.log; return p }

// G1Jac is the same in other coordinates.
type G1Jac struct{ log fr.Element }

func (p *G1Jac) FromAffine(a *G1Affine) *G1Jac { p.log = a.log; return p }
func (p *G1Jac) AddAssign(a *G1Jac) *G1Jac     { p.log.Add(&p.log, &a.log); return p }
func (p *G1Jac) AddMixed(a *G1Affine) *G1Jac   { p.log.Add(&p.log, &a.log); return p }
func (p *G1Jac) DoubleAssign() *G1Jac          { p.log.Add(&p.log, &p.log); return p }

func (p *G1Jac) ScalarMultiplication(a *G1Jac, s *big.Int) *G1Jac {
	multiply(&p.log, &a.log, s)
	return p
}

// A Decoder decodes elements of the group of signatures.
type Decoder struct{ r io.Reader }

func NewDecoder(r io.Reader, _ ...func(*Decoder)) *Decoder { return &Decoder{r} }

// NoSubgroupChecks changes nothing.
func NoSubgroupChecks() func(*Decoder) { return nil }

// Decode decodes a *G1Affine.
func (d *Decoder) Decode(v any) error {
	b := make([]byte, SizeOfG1AffineCompressed)
	if _, err := io.ReadFull(d.r, b); err != nil {
		return err
	}
	_, err := v.(*G1Affine).SetBytes(b)
	return err
}

// G2Affine is an element of the group of keys.
type G2Affine struct{ log fr.Element }

func (p *G2Affine) IsInfinity() bool             { return p.log.IsZero() }
func (p *G2Affine) SetInfinity() *G2Affine       { p.log.SetZero(); return p }
func (p *G2Affine) Equal(a *G2Affine) bool       { return p.log.Equal(&a.log) }
func (p *G2Affine) Add(a, b *G2Affine) *G2Affine { p.log.Add(&a.log, &b.log); return p }
func (p *G2Affine) Sub(a, b *G2Affine) *G2Affine { p.log.Sub(&a.log, &b.log); return p }
func (p *G2Affine) Neg(a *G2Affine) *G2Affine    { p.log.Neg(&a.log); return p }

func (p *G2Affine) ScalarMultiplication(a *G2Affine, s *big.Int) *G2Affine {
	multiply(&p.log, &a.log, s)
	return p
}

func (p *G2Affine) Bytes() (out [SizeOfG2AffineCompressed]byte) {
	encode(out[:], &p.log)
	return out
}

func (p *G2Affine) SetBytes(b []byte) (int, error) {
	return SizeOfG2AffineCompressed, decode(&p.log, b, SizeOfG2AffineCompressed)
}

// Generators returns the generators of both groups; only the last is used.
func Generators() (_, _ struct{}, g1 G1Affine, g2 G2Affine) {
	g1.log.SetOne()
	g2.log.SetOne()
	return
}

// HashToG1 hashes a message to an element.
func HashToG1(message, dst []byte) (p G1Affine, err error) {
	h := sha512.New()
	h.Write([]byte{byte(len(dst))})
	h.Write(dst)
	h.Write(message)
	p.log.SetBytes(h.Sum(nil))
	return p, nil
}

// LoopCounter has the length that one line needs.
var LoopCounter [2]int8

// LineEvaluationAff holds the element that the lines are of.
type LineEvaluationAff struct{ log fr.Element }

// PrecomputeLines keeps q for PairingCheckFixedQ.
func PrecomputeLines(q G2Affine) (lines [2][len(LoopCounter) - 1]LineEvaluationAff) {
	lines[0][0].log = q.log
	return lines
}

// PairingCheckFixedQ reports whether the product of the pairings is one.
func PairingCheckFixedQ(p []G1Affine, lines [][2][len(LoopCounter) - 1]LineEvaluationAff) (bool, error) {
	var sum, term fr.Element
	for i := range p {
		sum.Add(&sum, term.Mul(&p[i].log, &lines[i][0][0].log))
	}
	return sum.IsZero(), nil
}

func multiply(p, a *fr.Element, s *big.Int) {
	var k fr.Element
	k.SetBytes(s.Bytes())
	p.Mul(a, &k)
}

// The first byte marks the compressed form, and infinity, as in the real group.
func encode(out []byte, log *fr.Element) {
	b := log.Bytes()
	copy(out[len(out)-len(b):], b[:])
	out[0] = 0x80
	if log.IsZero() {
		out[0] = 0xc0
	}
}

func decode(log *fr.Element, b []byte, size int) error {
	if len(b) != size || log.SetBytesCanonical(b[size-fr.Bytes:]) != nil {
		return errEncoding
	}
	again := make([]byte, size)
	if encode(again, log); string(again) != string(b) {
		return errEncoding
	}
	return nil
}
