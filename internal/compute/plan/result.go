package plan

import (
	"fmt"
	"math/big"
)

// quotientDecimals is the least precision of a quotient that has no exact decimal form and
// no round.
const quotientDecimals = 6

// A Result is a line of the formula as the reader computes it: Numerator / Denominator times
// a constant, rounded to Decimals.
type Result struct {
	Name                   string
	Sum                    bool // one value for the whole table
	Numerator, Denominator Operand
	Decimals               int
	Rounded                bool  // digits may be lost
	Bound                  int64 // on the magnitude, in units of 10^-Decimals

	factor *big.Rat // also converts the units
}

// An Operand is one side of a quotient.
type Operand struct {
	Output int // index in Formula.Outputs, or -1 for the value 1 in each row
	Sum    bool
}

// Secret reports whether the operand depends on a column.
func (o Operand) Secret() bool { return o.Output >= 0 }

// at returns the operand's integer value in a row.
func (o Operand) at(opened [][]int64, row, rows int) int64 {
	switch {
	case o.Secret() && o.Sum:
		return opened[o.Output][0]
	case o.Secret():
		return opened[o.Output][row]
	case o.Sum:
		return int64(rows)
	}
	return 1
}

// addOperand returns q as an integer operand times a unit.
func (f *Formula) addOperand(name string, q *quantity) (o Operand, unit *big.Rat, err error) {
	if q == nil {
		return Operand{Output: -1}, big.NewRat(1, 1), nil
	}
	if constant := q.constant(); constant != nil {
		return Operand{-1, q.sum}, constant, nil
	}
	o = Operand{len(f.Outputs), q.sum}
	if err := f.addOutput(name, *q); err != nil {
		return o, nil, err
	}
	return o, new(big.Rat).Inv(powerOfTen(f.Outputs[o.Output].Decimals)), nil
}

func (f *Formula) addResult(name string, v value) error {
	x, xUnit, err := f.addOperand(name, &v.quantity)
	if err != nil {
		return err
	}
	y, yUnit, err := f.addOperand(name, v.divisor)
	if err != nil {
		return err
	}
	if !x.Secret() && !y.Secret() {
		return fmt.Errorf("%s is constant; an output must depend on a column, and let names a constant", name)
	}
	r := Result{Name: name, Sum: (x.Sum || !x.Secret()) && (y.Sum || !y.Secret()), Numerator: x, Denominator: y, factor: new(big.Rat).Quo(xUnit, yUnit)}
	needed, exact := r.factor.FloatPrec()
	exact = exact && !y.Secret() && !y.Sum
	switch {
	case v.rounded:
		r.Decimals = v.decimals
	case exact:
		r.Decimals = needed
	default:
		r.Decimals = max(needed, quotientDecimals)
	}
	r.Rounded = !exact || r.Decimals < needed
	r.factor.Mul(r.factor, powerOfTen(r.Decimals))
	bound := f.bound(&r)
	if !bound.IsInt64() {
		return fmt.Errorf("%s could exceed 18 digits with %d decimals; round it to fewer, or narrow the columns' ranges", name, r.Decimals)
	}
	r.Bound = bound.Int64()
	f.Results = append(f.Results, r)
	return nil
}

// bound divides the largest numerator by the smallest denominator.
func (f *Formula) bound(r *Result) *big.Int {
	x, y := int64(1), int64(1)
	if r.Numerator.Secret() {
		x = f.Outputs[r.Numerator.Output].Bound
	}
	if r.Numerator.Sum {
		x *= int64(f.Dataset.MaxRows) // MaxParts sums of at most he.MaxValue fit
		if r.Denominator.Sum && !r.Denominator.Secret() {
			y = int64(f.Dataset.MaxRows)
		}
	}
	bound := r.quotient(x, y)
	return bound.Abs(bound)
}

// quotient rounds halves away from zero, as spreadsheets do.
func (r *Result) quotient(x, y int64) *big.Int {
	n, d := big.NewInt(x), big.NewInt(y)
	q, rest := n.QuoRem(n.Mul(n, r.factor.Num()), d.Mul(d, r.factor.Denom()), new(big.Int))
	if rest.Lsh(rest, 1).CmpAbs(d) >= 0 {
		q.Add(q, big.NewInt(int64(rest.Sign()*d.Sign())))
	}
	return q
}

// Values computes the result for a table with these row IDs. opened has the values of
// Formula.Outputs, which must be within their bounds.
func (r *Result) Values(opened [][]int64, ids []string) ([]int64, error) {
	count := len(ids)
	if r.Sum {
		count = 1
	}
	values := make([]int64, count)
	for row := range values {
		y := r.Denominator.at(opened, row, len(ids))
		switch {
		case y == 0 && r.Denominator.Sum:
			return nil, fmt.Errorf("%s: division by a sum that is zero", r.Name)
		case y == 0:
			return nil, fmt.Errorf("%s: division by zero in row %q; remove such rows, or make numerator and denominator separate outputs", r.Name, ids[row])
		}
		values[row] = r.quotient(r.Numerator.at(opened, row, len(ids)), y).Int64()
	}
	return values, nil
}
