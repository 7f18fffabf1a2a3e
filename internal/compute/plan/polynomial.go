package plan

import (
	"errors"
	"fmt"
	"go/token"
	"maps"
	"math/big"
	"slices"
	"strings"

	"github.com/tae/tae/internal/compute/he"
)

// maxCoefficientBits exceeds what MaxText digits can spell. Named values could otherwise
// square a constant on every line.
const maxCoefficientBits = 4 * MaxText

// A monomial is the sorted names of its factors, separated by spaces.
type monomial string

func (m monomial) factors() []string { return strings.Fields(string(m)) }

// A polynomial has nonzero coefficients. Its variables are the columns as integers.
type polynomial map[monomial]*big.Rat

func (p polynomial) add(m monomial, coefficient *big.Rat) polynomial {
	if old := p[m]; old != nil {
		coefficient = new(big.Rat).Add(old, coefficient)
	}
	if p[m] = coefficient; coefficient.Sign() == 0 {
		delete(p, m)
	}
	return p
}

// constant returns the value of p, or nil if it depends on a column.
func (p polynomial) constant() *big.Rat {
	switch len(p) {
	case 0:
		return new(big.Rat)
	case 1:
		return p[""]
	}
	return nil
}

func powerOfTen(exponent int) *big.Rat {
	return new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(exponent)), nil))
}

// combine returns x op y.
func combine(x polynomial, op token.Token, y polynomial) (p polynomial, err error) {
	if op == token.MUL {
		p, err = product(x, y)
	} else {
		p = maps.Clone(x)
		for m, coefficient := range y {
			if op == token.SUB {
				coefficient = new(big.Rat).Neg(coefficient)
			}
			p.add(m, coefficient)
		}
	}
	if len(p) > he.MaxTerms {
		return nil, fmt.Errorf("more than %d terms when multiplied out", he.MaxTerms)
	}
	for _, coefficient := range p {
		if max(coefficient.Num().BitLen(), coefficient.Denom().BitLen()) > maxCoefficientBits {
			return nil, errors.New("a constant has too many digits when multiplied out")
		}
	}
	return p, err
}

func product(x, y polynomial) (polynomial, error) {
	p := polynomial{}
	for m, a := range x {
		for n, b := range y {
			factors := append(m.factors(), n.factors()...)
			if len(factors) > he.MaxDegree {
				return nil, fmt.Errorf("a product of more than %d columns", he.MaxDegree)
			}
			slices.Sort(factors)
			p.add(monomial(strings.Join(factors, " ")), new(big.Rat).Mul(a, b))
		}
	}
	return p, nil
}
