package sqlcells

import (
	"context"
	"errors"
	"slices"

	"github.com/tae/tae/internal/sql/sqltable"
)

// ErrFaultyCells marks the error of a move that went through the whole table, and left cells
// behind that do not open.
var ErrFaultyCells = errors.New("faulty cells remain")

// maxSQLiteSwaps is the most rows in one transaction of SwapBytes in SQLite, where each commit
// costs several syncs. A column's migration locks the database for as many rows.
const maxSQLiteSwaps = 1024

// SwapBytes is ReplaceBatch for a caller that has read the rows itself. The store must come from
// Column, and the cells must be bytes.
func (s *Store) SwapBytes(ctx context.Context, swaps []sqltable.Swap) []error {
	results := make([]error, len(swaps))
	var updates []update
	for i, swap := range swaps {
		if results[i] = s.checkWritable(0); results[i] == nil {
			cell, _ := swap.New.([]byte)
			updates = append(updates, update{Swap: swap, size: len(cell), result: &results[i]})
		}
	}
	rows := maxBatch
	if s.table.Dialect == sqltable.SQLite {
		rows = maxSQLiteSwaps
	}
	for batch := range slices.Chunk(updates, rows) {
		s.apply(ctx, 0, batch)
	}
	return results
}
