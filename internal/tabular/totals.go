package tabular

import "slices"

// Totals returns the rows of a column, ascending, whose values are totals of other rows: of
// all others, or of the groups above or below them. Some total must have at least the given
// number of nonzero addends.
func Totals(values []int64, addends int) []int {
	rows := append(grandTotal(values, addends), subtotals(values, max(2, addends))...)
	if rows == nil {
		reversed := slices.Clone(values)
		defer clear(reversed)
		slices.Reverse(reversed)
		for _, row := range subtotals(reversed, max(2, addends)) {
			rows = append(rows, len(values)-1-row)
		}
	}
	slices.Sort(rows)
	return slices.Compact(rows)
}

func abs(v int64) int64 { return max(v, -v) }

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
		// A spreadsheet adds unrounded values, but saves each to within half a unit.
		if v := values[row]; v != 0 && abs(sum-2*v) <= min(int64(nonzero/2), abs(v)/1000) {
			return []int{row}
		}
	}
	// With a level of subtotals, the other rows count everything twice.
	if last := len(values) - 1; nonzero > 4 && largest == last && sum == 3*values[last] {
		return []int{last}
	}
	return nil
}

// subtotals looks for consecutive groups that each end with their sum, from the first row to
// beyond the middle.
func subtotals(values []int64, addends int) (rows []int) {
	type group struct {
		previous *group
		row      int // of its total
		nonzero  int // values up to that row
		addends  int // the most of any group so far
	}
	last := &group{row: -1}
	ends := map[int64]*group{0: last} // by the running sum
	var sum int64
	nonzero := 0
	for row, v := range values {
		if v == 0 {
			continue
		}
		if before := ends[sum-v]; before != nil {
			last = &group{before, row, nonzero + 1, max(before.addends, nonzero-before.nonzero)}
			ends[sum+v] = last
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
