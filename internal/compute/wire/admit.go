package wire

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tae/tae/internal/compute/he"
	"github.com/tae/tae/internal/compute/plan"
	"github.com/tae/tae/sig"
)

// ErrRows is wrapped by the error for tables whose row IDs differ.
var ErrRows = errors.New("its rows differ from those of the first table")

// Admit checks that heads are exactly the inputs of a formula in a scope. Otherwise a
// reader could forge inputs, or isolate one by omitting, repeating or mixing tables.
func Admit(f *plan.Formula, scope Scope, heads []*Head) error {
	var given []int
	for _, h := range heads {
		if h.Dataset != f.Dataset.Hash || int(h.Table) >= len(f.Dataset.Tables) {
			return fmt.Errorf("a table was encrypted for dataset %x, not %x; after a change of the dataset, encrypt it again", h.Dataset[:8], f.Dataset.Hash[:8])
		}
		given = append(given, int(h.Table))
	}
	if !slices.Equal(given, f.Tables()) {
		return fmt.Errorf("the formula needs exactly the tables [%s], but got [%s]", tableNames(f.Dataset, f.Tables()), tableNames(f.Dataset, given))
	}
	for _, h := range heads {
		if err := admitHead(f, scope, h, heads[0]); err != nil {
			return fmt.Errorf("table %s: %w", f.Dataset.Tables[h.Table].Name, err)
		}
	}
	return nil
}

func admitHead(f *plan.Formula, scope Scope, h, first *Head) error {
	table, digest := f.Dataset.Tables[h.Table], h.Digest()
	switch pin, pinned := f.Pins[int(h.Table)]; {
	case !sig.Verify(table.Source[:], LabelTable, digest, h.Signature[:]):
		return errors.New("it is damaged, or not signed by its source")
	case h.Parts != nil && h.Parts[h.Position] != h.partDigest():
		return fmt.Errorf("part %d is not the one that its source signed for this position", h.Position+1)
	case len(h.Pieces) != len(table.Columns)*he.Pieces:
		return errors.New("its columns differ from those of the dataset")
	case h.Scope != scope:
		return fmt.Errorf("it belongs to batch %q, epoch %d of keyset %v, but the run to batch %q, epoch %d of keyset %v; encrypt all tables for one batch and epoch",
			h.Batch, h.Epoch, h.Keyset, scope.Batch, scope.Epoch, scope.Keyset)
	case int(h.Rows) < f.Dataset.MinRows:
		return fmt.Errorf("%d rows, but min_rows is %d", h.Rows, f.Dataset.MinRows)
	case int(h.Rows) > f.Dataset.MaxRows, len(h.Parts) > plan.Parts(f.Dataset.MaxRows):
		return fmt.Errorf("more than %d rows (max_rows)", f.Dataset.MaxRows)
	case h.Rows != first.Rows || h.RowsHash != first.RowsHash || h.Position != first.Position || len(h.Parts) != len(first.Parts):
		return ErrRows
	case pinned && pin != digest:
		return fmt.Errorf("its digest is %x, but the formula pins %x", digest, pin)
	}
	return nil
}

func tableNames(d *plan.Dataset, indices []int) string {
	var names []string
	for _, i := range indices {
		names = append(names, d.Tables[i].Name)
	}
	return strings.Join(names, ", ")
}
