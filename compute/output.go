package compute

import (
	"fmt"
	"strconv"

	"github.com/tae/tae/internal/compute/plan"
)

// An Output describes one result of a formula.
type Output struct {
	Name     string
	Sum      bool  // one total instead of a value for each row
	Decimals int   // values and Bound are in units of 10^-Decimals
	Bound    int64 // no value has a greater magnitude
	// Terms is the expansion over integer columns, such as "907*hours*wage", before division
	// and rounding. Divisor is that of the denominator. Each is nil for a constant.
	Terms, Divisor []string
	// Reveals says in English what the reader learns beyond the result itself.
	Reveals []string
}

// Outputs returns the outputs in the order of the file.
func (f *Formula) Outputs() (list []Output) {
	for _, r := range f.plan.Results {
		list = append(list, Output{Name: r.Name, Sum: r.Sum, Decimals: r.Decimals, Bound: r.Bound,
			Terms: f.terms(r.Numerator), Divisor: f.terms(r.Denominator), Reveals: f.reveals(r)})
	}
	return list
}

func (f *Formula) terms(o plan.Operand) (terms []string) {
	if !o.Secret() {
		return nil
	}
	out := f.plan.Outputs[o.Output]
	for _, term := range out.Terms {
		text := strconv.FormatInt(term.Coefficient, 10)
		for _, factor := range term.Factors {
			text += "*" + f.plan.Dataset.Columns[factor].Name
		}
		terms = append(terms, text)
	}
	if out.Constant != 0 {
		terms = append(terms, strconv.FormatInt(out.Constant, 10))
	}
	return terms
}

func (f *Formula) reveals(r plan.Result) (list []string) {
	x, y := r.Numerator, r.Denominator
	if x.Secret() && y.Secret() {
		extent := map[bool]string{false: "of each row", true: "as a total"}
		list = append(list, fmt.Sprintf("the numerator %s and the denominator %s, not only their quotient", extent[x.Sum], extent[y.Sum]))
	} else if y.Secret() {
		list = append(list, "the denominator")
	}
	if r.Rounded {
		list = append(list, "the unrounded value")
	}
	if d := f.plan.Dataset; d.MaxRows > MaxRows && (x.Secret() && x.Sum || y.Secret() && y.Sum) {
		list = append(list, fmt.Sprintf("sums per part: a table of over %d rows is split by row ID into up to %d parts of at least %d rows", MaxRows, plan.Parts(d.MaxRows), MaxRows/2))
	}
	return list
}
