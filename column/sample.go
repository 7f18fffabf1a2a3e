package column

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/tae/tae/internal/sql/sqltable"
)

// sampleSize is small, because each row counts as a decryption in audit logs and limits.
const sampleSize = 4

// sampleIndexes warns of tokens that the column's index key did not make. Rows that are loaded
// from another database have those, and a search misses them without any error.
//
// A Table samples each index once, after its first use. That leaves a query's own locks first
// in a transaction, and needs no right that a writer lacks.
func (t *Table) sampleIndexes(ctx context.Context, p *plan) {
	for at, f := range p.fields {
		if f.index == None || p.ranges(f) == nil && at != p.sortBy {
			continue
		}
		if _, taken := t.sampled.LoadOrStore(f, true); taken {
			continue
		}
		// An error would concern no row that the caller asked for, so the next query tries again.
		rows, wrong, err := t.sample(ctx, f)
		if err != nil || rows == 0 {
			t.sampled.Delete(f)
		} else if wrong > 0 {
			t.config.warn(f, "index", fmt.Sprintf("%d of %d sampled rows have a token that does not match their value, so searches miss rows; "+
				"rows from another database were indexed under another index key; reindex the column", wrong, rows))
		}
	}
}

// sample takes the rows with the least tokens, which the database's index finds at once. It
// leaves cells that do not decrypt to Check.
func (t *Table) sample(ctx context.Context, f *field) (rows, wrong int, err error) {
	var q sqltable.Querier = t.config.DB
	if t.tx != nil {
		q = t.tx
	}
	s, token := t.schema, f.tokenColumn().Ref()
	query := fmt.Sprintf("SELECT %s, %s, %s FROM %s WHERE %[3]s IS NOT NULL ORDER BY %[3]s LIMIT %[5]d",
		s.KeyList(readKey), f.valueColumn().Ref(), token, s.From(), sampleSize)
	var cells []cell
	var tokens [][]byte
	err = sqltable.Each(ctx, q, func(rows *sql.Rows) error {
		keys := len(s.Key)
		values, err := scanValues(rows.Scan, keys+2)
		if len(cells) < sampleSize { // whatever a hostile database returns
			cells = append(cells, cell{field: f, row: values[:keys], object: cellBytes(values[keys])})
			tokens = append(tokens, cellBytes(values[keys+1]))
		}
		return err
	}, query)
	if err != nil {
		return 0, 0, err
	}
	failures, err := decryptEach(ctx, t.config.Keyset, cells)
	if err != nil {
		return 0, 0, err
	}
	for i, c := range cells {
		if unavailable(failures[i]) {
			return 0, 0, failures[i]
		}
		if failures[i] == nil && c.value != nil && !f.isToken(tokens[i], c.value) {
			wrong++
		}
	}
	return len(cells), wrong, nil
}
