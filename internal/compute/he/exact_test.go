package he_test

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/compute/he"
	"github.com/tae/tae/internal/compute/plan"
	"github.com/tae/tae/internal/testing/testtier"
)

func decimal(v int64, decimals int) *big.Rat {
	return new(big.Rat).SetFrac(big.NewInt(v), new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(decimals)), nil))
}

// randomExpression returns a text, and its value without any expansion.
func randomExpression(r *rand.Rand, d *plan.Dataset, plain [][]int64, depth int) (string, func(row int) *big.Rat) {
	if depth == 0 {
		if i := r.IntN(len(plain) + 1); i < len(plain) {
			return d.Columns[i].Name, func(row int) *big.Rat { return decimal(plain[i][row], d.Columns[i].Decimals) }
		}
		constant := decimal(r.Int64N(200)-100, 1)
		return constant.FloatString(1), func(int) *big.Rat { return constant }
	}
	left, x := randomExpression(r, d, plain, depth-1)
	right, y := randomExpression(r, d, plain, r.IntN(depth))
	op := r.IntN(3)
	apply := []func(z, x, y *big.Rat) *big.Rat{(*big.Rat).Add, (*big.Rat).Sub, (*big.Rat).Mul}[op]
	return fmt.Sprintf("(%s%c%s)", left, "+-*"[op], right), func(row int) *big.Rat { return apply(new(big.Rat), x(row), y(row)) }
}

func TestRandomFormulasAreExact(t *testing.T) {
	skipShort(t)
	r, shares := rand.New(rand.NewPCG(1, 2)), sharesOf(dprf.Params{N: 3, T: 2}, he.KeyID{})
	d, key := he.Must(plan.NewDataset("k", 1, 0, []plan.Table{datasetTable("t", "x -99 99.99", "type -5000 7", "z 0 0.5")})), he.KeyOf(shares)
	for _, rows := range testtier.Pick(t, []int{he.N}, []int{1, he.N}) {
		plain, columns := make([][]int64, 3), make([]he.Column, 3)
		for i, c := range d.Columns {
			for range rows {
				plain[i] = append(plain[i], []int64{c.Min, c.Max, c.Min + r.Int64N(c.Max-c.Min)}[r.IntN(3)])
			}
			columns[i] = he.ColumnOf(key.EncryptSeeded(plain[i]))
		}
		for left := testtier.Pick(t, 2, 16); left > 0; {
			text, value := randomExpression(r, d, plain, 4)
			f, err := plan.ParseFormula(d, []byte([]string{"v = ", "v = sum"}[left%2]+text))
			if err != nil {
				continue // beyond a limit
			}
			left--
			out := f.Outputs[0]
			got := he.Must(he.Open(he.PartsOf(shares, he.Must(he.Evaluate(out.Terms, out.Sum, columns, he.Never))), out.Sum))
			want := make([]big.Rat, len(got))
			for row := range rows {
				at := row % len(got) // 0 for a sum
				want[at].Add(&want[at], value(row))
				got[at] += out.Constant
			}
			for i := range got {
				if decimal(got[i], out.Decimals).Cmp(&want[i]) != 0 {
					t.Fatalf("%srow %d of %d: %d, want %v", f.Text, i, rows, got[i], &want[i])
				}
			}
		}
	}
}

func TestOverflowGame(t *testing.T) {
	skipShort(t)
	shares := sharesOf(dprf.Params{N: 3, T: 2}, he.KeyID{})
	d := he.Must(plan.NewDataset("k", 1, 0, []plan.Table{datasetTable("t", fmt.Sprintf("x -%d %[1]d", int64(he.MaxValue)))}))
	column := he.ColumnOf(he.KeyOf(shares).Encrypt([]int64{he.MaxValue, -he.MaxValue}))
	for k, safe := range map[int64]bool{-1: true, 2: false} {
		_, err := plan.ParseFormula(d, fmt.Appendf(nil, "v = %d*x", k))
		got := he.Must(he.Open(he.PartsOf(shares, he.Must(he.Evaluate([]he.Term{{Coefficient: k, Factors: []int{0}}}, false, []he.Column{column}, he.Never))), false))
		if exact := got[0] == k*he.MaxValue && got[1] == -got[0]; exact != safe || (err == nil) != safe {
			t.Errorf("%d*x is %d; the check says %v", k, got[:2], err)
		}
	}
}

func TestLargestNoiseDecrypts(t *testing.T) {
	if testing.Short() {
		t.Skip("too slow with the race detector")
	}
	shares, k := sharesOf(dprf.Params{N: 7, T: 3}, he.KeyID{}), int64(he.MaxValue/he.MaxTerms)
	columns := []he.Column{he.ColumnOf(he.KeyOf(shares).Encrypt([]int64{1, -1}))}
	terms := slices.Repeat([]he.Term{{Coefficient: k, Factors: []int{0, 0, 0}}}, he.MaxTerms)
	got := he.Must(he.Open(he.PartsOf(shares, he.Must(he.Evaluate(terms, false, columns, he.Never))), false))
	if !slices.Equal(got[:3], []int64{he.MaxValue, -he.MaxValue, 0}) {
		t.Error(got[:3])
	}
}
