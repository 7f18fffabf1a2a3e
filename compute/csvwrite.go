package compute

import (
	"io"
	"slices"

	"github.com/tae/tae/internal/base/tabular"
)

// WriteCSV writes the row ID and each output in exact decimals. Sums repeat on every row,
// or make a single row if there are only sums. An ID that a spreadsheet would run or alter
// gets a leading apostrophe.
func (r *Result) WriteCSV(out io.Writer) error { return r.writeCSV(out, false) }

// WriteRawCSV is WriteCSV with unchanged IDs, for output that no spreadsheet will open.
func (r *Result) WriteRawCSV(out io.Writer) error { return r.writeCSV(out, true) }

func (r *Result) writeCSV(out io.Writer, raw bool) error {
	w := tabular.NewWriter(out)
	w.Verbatim = raw
	rows, withIDs := 1, slices.ContainsFunc(r.Outputs, func(o Output) bool { return !o.Sum })
	if withIDs {
		rows = len(r.IDs)
		w.Text("id")
	}
	for _, o := range r.Outputs {
		w.Text(o.Name)
	}
	w.EndRow()
	for row := range rows {
		if withIDs {
			w.Text(r.IDs[row])
		}
		for _, o := range r.Outputs {
			values := r.Values[o.Name]
			w.Number(values[min(row, len(values)-1)], o.Decimals)
		}
		w.EndRow()
	}
	return w.Flush()
}
