package column

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"reflect"

	"github.com/tae/tae/column/internal/sqlschema"
	"github.com/tae/tae/internal/sql/sqltable"
)

// checkNotCleared fails if most encrypted values have lost their plaintext. Operators clear a
// column before they drop it, and a schema tool that adds it again fills it with a constant.
// Following either change would erase the only copy. tx may be nil.
func (m *migrator) checkNotCleared(ctx context.Context, tx *sql.Tx, f *field) error {
	plaintext := m.schema.plaintextOf(f)
	if plaintext == nil {
		return f.wrap(errPlaintextMissing)
	}
	hasCell := f.valueColumn().Ref() + " IS NOT NULL"
	rows := " FROM " + m.schema.From() + " WHERE " + hasCell

	var cells, kept int64
	if err := m.querier(tx).QueryRowContext(ctx, "SELECT count(*), count("+plaintext.Ref()+")"+rows).Scan(&cells, &kept); err != nil {
		return err
	}
	if 2*kept < cells {
		return f.errCleared(fmt.Sprintf("the plaintext of %d of %d encrypted values is now NULL", cells-kept, cells))
	}

	var constant any
	majority := fmt.Sprintf("SELECT %s%s AND %[1]s IS NOT NULL GROUP BY 1 HAVING count(*) > %[3]d", plaintext.read(), rows, max(cells/2, 1))
	switch err := m.querier(tx).QueryRowContext(ctx, majority).Scan(&constant); {
	case errors.Is(err, sql.ErrNoRows):
		return nil
	case err != nil:
		return err
	}

	// Many columns do hold mostly one value, so only the cells can tell.
	o := newOverwrite(plaintext, constant)
	comparer := *m // with its own count of rows
	err := comparer.visit(ctx, tx, pass{
		name:        "comparing",
		columns:     []sqltable.Column{f.valueColumn()},
		expressions: []string{plaintext.read()},
		where:       hasCell,
		convert:     func(page []sqltable.Row) ([]sqltable.Row, error) { return nil, o.count(ctx, &m.config, page) },
	})
	switch {
	case err != nil:
		return err
	case o.erases():
		return f.errCleared(fmt.Sprintf("the plaintext is one constant in most rows, also in %d of %d whose cell holds another value", o.replaced, o.others))
	case o.unreadable > 0:
		return m.report(f, sqlschema.Finding{Outcome: sqlschema.Warning, Object: fmt.Sprint(o.unreadable, " cells"),
			Detail: "do not decrypt, so they were not compared with the plaintext, which is the same in most rows"})
	}
	return nil
}

func (f *field) errCleared(situation string) error {
	return f.wrap(invalid("%s, and continuing would erase them; "+
		"if the column was cleared or added again, rename the plaintext column and decrypt %q, which recovers the cells' values; "+
		"if the application has made these changes, set %q to NULL in the rows with that plaintext",
		situation, f.name, f.valueColumn().Name))
}

// An overwrite counts what becomes of the cells if most rows have one plaintext.
type overwrite struct {
	field   *field
	stored  any    // the constant, as the database returns it
	encoded []byte // nil if it does not fit the column's Type
	blank   bool   // it is empty or zero, as schema tools fill a new column

	others     int64 // cells that hold another value
	replaced   int64 // those of them whose plaintext is the constant
	unreadable int64
}

func newOverwrite(plaintext *plaintextColumn, constant any) *overwrite {
	o := &overwrite{field: plaintext.field, stored: constant, blank: constant == "" || constant == "0"}
	if _, ok := constant.([]byte); ok {
		o.stored = cellBytes(constant) // as in a page
	}
	if encoded, err := plaintext.encode(constant); err == nil {
		zero := [numberSize]byte{0x80} // with its sign bit flipped
		o.encoded = encoded
		o.blank = o.blank || len(encoded) == 0 || bytes.Equal(encoded, zero[:])
	}
	return o
}

// count takes rows of a cell and its plaintext.
func (o *overwrite) count(ctx context.Context, config *Config, page []sqltable.Row) error {
	cells := pageCells(o.field, page)
	failures, err := decryptEach(ctx, config.Keyset, cells)
	if err != nil {
		return err
	}

	for i, c := range cells {
		switch err := failures[i]; {
		case damaged(err):
			o.unreadable++
		case err != nil:
			return o.field.wrapRow(c.row, err)
		case compareValues(c.value, o.encoded) != 0:
			o.others++
			if reflect.DeepEqual(page[i].Values[1], o.stored) {
				o.replaced++
			}
		}
	}
	return nil
}

// erases tells a refilled column from ordinary updates, which may well set a few rows to one value.
func (o *overwrite) erases() bool {
	least := int64(10)
	if o.blank {
		least = 2
	}
	return o.replaced >= least && 2*o.replaced > o.others
}
