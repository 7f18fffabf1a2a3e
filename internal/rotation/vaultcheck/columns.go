package vaultcheck

import (
	"slices"

	"github.com/tae/tae/internal/sdk/armor"
)

// columnFindings sum up the findings in the cells of one table, so that neither the output nor the
// memory grows with its rows.
type columnFindings []Finding

// add adds the finding for one cell. An error may differ from row to row, so only the first is kept.
func (list *columnFindings) add(column, row string, cell Finding) {
	i := slices.IndexFunc(*list, func(f Finding) bool {
		return f.Name == column && f.State == cell.State && (f.Reason == cell.Reason || f.State == Failed)
	})
	if i < 0 {
		first := Finding{Name: column, State: cell.State, Reason: cell.Reason}
		if !armor.MayHoldVaultValue([]byte(row)) { // the ciphertext of a convergent key may identify its row
			first.FirstRow = row
		}
		i = len(*list)
		*list = append(*list, first)
	}

	f := &(*list)[i]
	f.Rows++
	f.Values += cell.Values
}
