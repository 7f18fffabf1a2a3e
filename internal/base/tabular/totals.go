package tabular

import "slices"

// Totals returns the rows of a column, ascending, whose values are totals of other rows: of
// all others, or of the groups above or below them. Some total must have at least the given
// number of nonzero addends.
func Totals(values []int64, addends int) []int {
	place := lastPlace(values)
	values = slices.Clone(values)
	defer clear(values)
	for row := range values {
		values[row] /= place
	}
	rows := append(grandTotal(values, addends), subtotals(values, max(2, addends))...)
	if rows == nil {
		slices.Reverse(values)
		for _, row := range subtotals(values, max(2, addends)) {
			rows = append(rows, len(values)-1-row)
		}
	}
	slices.Sort(rows)
	return slices.Compact(rows)
}

func abs(v int64) int64 { return max(v, -v) }

// slack returns by how much a total may differ from the sum of its saved addends. A spreadsheet
// adds unrounded values, but saves each of the cells to within half a unit.
func slack(total int64, cells int) int64 { return min(int64(cells/2), abs(total)/500) }

// lastPlace returns the largest power of ten that divides all values, such as 100 for whole
// dollars in a column of cents.
func lastPlace(values []int64) int64 {
	place := int64(1e17)
	for _, v := range values {
		for v%place != 0 {
			place /= 10
		}
	}
	return place
}

// grandTotal looks at both ends, and at the largest value in case the rows were sorted.
func grandTotal(values []int64, addends int) []int {
	var sum int64
	nonzero, largest := 0, 0
	for row, v := range values {
		if sum += v; v != 0 {
			nonzero++
		}
		if abs(v) > abs(values[largest]) {
			largest = row
		}
	}
	if nonzero <= addends {
		return nil
	}
	for _, row := range []int{len(values) - 1, 0, largest} {
		if v := values[row]; v != 0 && abs(sum-2*v) <= slack(v, nonzero) {
			return []int{row}
		}
	}
	// With a level of subtotals, the other rows count everything twice.
	if last := len(values) - 1; nonzero > 4 && largest == last && abs(sum-3*values[last]) <= slack(values[last], nonzero) {
		return []int{last}
	}
	return nil
}

// subtotals looks for consecutive groups that each end with their sum, from the first row to
// beyond the middle.
func subtotals(values []int64, addends int) (rows []int) {
	type group struct {
		previous *group
		row      int   // of its total
		sum      int64 // up to that row
		nonzero  int   // values up to that row
		addends  int   // the most of any group so far
	}
	last := &group{row: -1}
	several := last                   // the last group that is more than two equal values
	ends := map[int64]*group{0: last} // by the running sum
	var sum int64
	nonzero := 0
	for row, v := range values {
		if v == 0 {
			continue
		}
		before := ends[sum-v]
		for _, g := range []*group{last, several} {
			if cells := nonzero + 1 - g.nonzero; before == nil && cells > 2 && abs(sum-g.sum-v) <= slack(v, cells) {
				before = g
			}
		}
		if before != nil {
			last = &group{before, row, sum + v, nonzero + 1, max(before.addends, nonzero-before.nonzero)}
			if ends[sum+v] = last; nonzero-before.nonzero > 1 {
				several = last
			}
		}
		sum, nonzero = sum+v, nonzero+1
	}
	if last.addends < addends || 2*(last.row+1) <= len(values) {
		return nil
	}
	for ; last.previous != nil; last = last.previous {
		rows = append(rows, last.row)
	}
	return rows
}
