package he

import (
	"errors"

	"github.com/tuneinsight/lattigo/v6/ring"
)

// A Column collects the pieces of an encrypted column, 9 MiB in all. The zero value has none.
type Column struct {
	pieces [Pieces]*ciphertext // in NTT form
}

// Set decodes the piece with this index, which is below Pieces.
func (c *Column) Set(index int, piece []byte) error {
	if len(piece) != PieceSize {
		return ErrEncoding
	}
	decoded := newCiphertext()
	for h, p := range decoded {
		if err := readPoly(p, piece[h*PolySize:][:PolySize], N); err != nil {
			return err
		}
		ringQ().NTT(p, p)
	}
	c.pieces[index] = &decoded
	return nil
}

// A Term is a coefficient times a product of columns.
type Term struct {
	Coefficient int64
	Factors     []int // indices of columns
}

var (
	errLimits     = errors.New("the terms exceed the noise budget")
	errIncomplete = errors.New("a piece of a column is missing")
)

// Evaluate adds up the terms row by row. With sum, the result opens only to the total of
// all rows. It calls canceled between products and returns its error.
func Evaluate(terms []Term, sum bool, columns []Column, canceled func() error) (*Result, error) {
	if err := checkTerms(terms, columns); err != nil {
		return nil, err
	}
	e, total := newEvaluator(), newCiphertext()
	for _, term := range terms {
		e.start(term.Coefficient, &columns[term.Factors[0]])
		for _, factor := range term.Factors[1:] {
			if err := canceled(); err != nil {
				return nil, err
			}
			e.multiply(&columns[factor])
		}
		for h := range total {
			ringQ().Add(total[h], e.value[h], total[h])
		}
	}
	return newResult(total, sum), nil
}

func checkTerms(terms []Term, columns []Column) error {
	if len(terms) == 0 || len(terms) > MaxTerms {
		return errLimits
	}
	for _, term := range terms {
		if len(term.Factors) == 0 || len(term.Factors) > MaxDegree || term.Coefficient < -MaxValue || term.Coefficient > MaxValue {
			return errLimits
		}
		for _, factor := range term.Factors {
			for _, piece := range columns[factor].pieces {
				if piece == nil {
					return errIncomplete
				}
			}
		}
	}
	return nil
}

// An evaluator computes one term at a time.
type evaluator struct {
	value, next       ciphertext // in NTT form
	low, high, lifted []uint64   // a digit is low + q*high, for the first q of its two limbs
}

func newEvaluator() *evaluator {
	return &evaluator{newCiphertext(), newCiphertext(), make([]uint64, N), make([]uint64, N), make([]uint64, N)}
}

// start sets the value to coefficient*x. The gadget sums to 1, so the first three pieces
// add up to a BGV ciphertext.
func (e *evaluator) start(coefficient int64, x *Column) {
	for h, p := range e.value {
		p.Zero()
		for _, piece := range x.pieces[:digits] {
			ringQ().Add(p, piece[h], p)
		}
		for i, s := range ringQ().SubRings {
			s.MulScalarMontgomery(p.Coeffs[i], montgomery(s, residue(coefficient, s.Modulus)), p.Coeffs[i])
		}
	}
}

// multiply replaces the value by its external product with y.
func (e *evaluator) multiply(y *Column) {
	e.next[0].Zero()
	e.next[1].Zero()
	for index, piece := range y.pieces {
		component, j := e.value[index/digits], index%digits
		e.decompose(component, j)
		for i, s := range ringQ().SubRings {
			digit := component.Coeffs[i] // in its own two limbs a digit equals the component
			if i/2 != j {
				digit = e.lift(s, j)
			}
			for h, p := range e.next {
				s.MulCoeffsMontgomeryThenAdd(digit, piece[h].Coeffs[i], p.Coeffs[i])
			}
		}
	}
	for h, p := range e.next {
		ringQ().MForm(p, e.value[h]) // cancels the 2^-64 of the Montgomery products
	}
}

// decompose computes digit j of p by Garner's formula, which unlike the library's basis
// extension is exact.
func (e *evaluator) decompose(p ring.Poly, j int) {
	first, second := ringQ().SubRings[2*j], ringQ().SubRings[2*j+1]
	first.INTT(p.Coeffs[2*j], e.low)
	second.INTT(p.Coeffs[2*j+1], e.high)
	q := second.Modulus
	inverse := montgomery(second, ring.ModExp(first.Modulus%q, q-2, q))
	second.SubThenMulScalarMontgomeryTwoModulus(e.high, e.low, inverse, e.high)
}

// lift returns the decomposed digit j in the NTT form of another limb.
func (e *evaluator) lift(s *ring.SubRing, j int) []uint64 {
	s.Reduce(e.low, e.lifted)
	s.MulScalarMontgomeryThenAdd(e.high, montgomery(s, moduli[2*j]), e.lifted)
	s.NTT(e.lifted, e.lifted)
	return e.lifted
}
