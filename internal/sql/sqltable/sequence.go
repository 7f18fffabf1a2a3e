package sqltable

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
)

// A Sequence is the columns of a unique key whose last may number the parts of a value.
type Sequence []Column

// Sequences returns those of the table's key and of its composite unique indexes. A key of one
// column counts if it can be text, such as the name of a file.
func (t *Table) Sequences() (all []Sequence) {
	add := func(columns []Column) {
		last := columns[len(columns)-1]
		numbers := last.Kind == Integer || strings.HasPrefix(last.Type, "numeric") || strings.HasPrefix(last.Type, "decimal")
		texts := last.Kind == Text || last.Kind == Dynamic && !strings.EqualFold(last.Type, "integer") && last.Name != "rowid"
		if !last.ordinal && (texts || len(columns) > 1 && (numbers || last.Kind == Dynamic)) &&
			!slices.ContainsFunc(all, func(s Sequence) bool { return slices.Equal(s, columns) }) {
			all = append(all, columns)
		}
	}
	if len(t.Key) == 0 {
		return nil
	}
	add(t.Key)
	for _, ix := range t.indexes {
		var columns []Column
		for _, name := range ix.columns {
			if c, err := t.Column(name); err == nil && !c.Denied && !c.offPath && !c.zoned && c.unsortable == "" {
				if c.ordinal {
					c.Kind = Integer
				}
				columns = append(columns, c)
			}
		}
		if (ix.unique || ix.primary) && len(columns) > 1 && len(columns) == len(ix.columns) {
			add(columns)
		}
	}
	return all
}

// Key converts what a query has returned for the Column.Read of each column.
func (s Sequence) Key(values []any) Key {
	key := Key(slices.Clone(values[:len(s)]))
	restoreText(s, key)
	return key
}

// Find returns, for each of the wanted values of a sequence, the key of the row that has it, or nil.
func (t *Table) Find(ctx context.Context, q Querier, s Sequence, wanted []Key) (keys []Key, err error) {
	const batch = 128
	keys = make([]Key, len(wanted))
	for first := 0; first < len(wanted) && err == nil; first += batch {
		statement, args := t.findSQL(s, wanted[first:min(first+batch, len(wanted))])
		err = t.run(ctx, q, Query{Pin: slices.ContainsFunc(s, Column.NeedsPin)}, statement, args, func(rows *sql.Rows) error {
			for rows.Next() {
				key, position := make(Key, len(t.Key)), 0
				targets := []any{&position}
				for i := range key {
					targets = append(targets, &key[i])
				}
				if err := rows.Scan(targets...); err != nil {
					return err
				}
				restoreText(t.Key, key)
				keys[first+position] = key
			}
			return rows.Err()
		})
	}
	return keys, err
}

// findSQL pads the number of its terms to a power of two, since drivers keep each statement prepared.
func (t *Table) findSQL(s Sequence, wanted []Key) (statement string, args []any) {
	var terms []string
	for i := 0; i < len(wanted) || i&(i-1) != 0; i++ {
		var conditions []string
		for j, c := range s {
			if i < len(wanted) {
				args = append(args, wanted[i][j])
			} else {
				args = append(args, nil)
			}
			conditions = append(conditions, c.Ref()+" = "+c.Param(len(args)))
		}
		terms = append(terms, fmt.Sprintf("SELECT %d, %s FROM %s WHERE %s", i, t.KeyList(Column.Read), t.From(), strings.Join(conditions, " AND ")))
	}
	return strings.Join(terms, " UNION ALL "), args
}
