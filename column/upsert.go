package column

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tae/tae/internal/sql/sqltable"
)

// Upsert inserts each row, unless the table has one with the same values in the unique
// columns. That row keeps its key, and gets the other columns given. It changes all rows or
// none, and returns the key columns of each, in order. Errors are those of Insert.
//
// unique names the columns of a unique constraint or of an index that is not partial, and the
// default is the key. Each row needs a value for them. Other key columns may be omitted, as in
// InsertReturning. The database decides which row matches, so a hostile one can direct the
// values to another row, unless unique is the key.
//
// Use this instead of ON CONFLICT DO UPDATE, which would store cells that are bound to the
// proposed key in a row with another, where they never decrypt.
func (t *Table) Upsert(ctx context.Context, unique []string, rows ...Row) (keys []Row, err error) {
	rows = slices.Clone(rows)
	err = t.follow(func(t *Table) error {
		target, err := t.schema.conflictTarget(unique)
		if err != nil {
			return err
		}
		return t.withKeys(ctx, rows, func(t *Table) error { return t.upsert(ctx, target, rows) })
	})
	if err != nil {
		return nil, err
	}
	return t.schema.keysOf(rows), nil
}

// conflictTarget returns the database's columns that enforce the uniqueness of the named ones.
func (s *schema) conflictTarget(unique []string) (target []sqltable.Column, err error) {
	if len(unique) == 0 {
		return s.Key, nil
	}
	for _, name := range unique {
		var column sqltable.Column
		switch f := s.field(name); {
		case f == nil:
			if column, err = s.plainColumn(name); err != nil {
				return nil, err
			}
		case f.state != encrypted: // constraints move only when the plaintext is dropped
			column.Name = f.name
		case f.exactTokens():
			column = f.tokenColumn()
		default:
			return nil, f.wrap(invalid("index %s cannot make it unique; reindex it as equal", f.index))
		}
		target = append(target, column)
	}
	return target, nil
}

// upsert runs in a transaction. It replaces each row that conflicts by one with the existing
// key, and then updates those in one batch.
func (t *Table) upsert(ctx context.Context, target []sqltable.Column, rows []Row) error {
	proposed, err := t.withDefaults(ctx, rows)
	if err != nil {
		return err
	}
	changes, err := t.changes(ctx, proposed)
	if err != nil {
		return err
	}
	var updates []Row
	for i, c := range changes {
		existing, err := t.schema.insertOrLock(ctx, t.tx.Get(), target, c)
		if err != nil {
			return t.schema.wrapWrite(c.key, err)
		}
		if existing == nil {
			continue
		}
		rows[i] = maps.Clone(rows[i])
		for at, column := range t.schema.Key {
			chosen := slices.ContainsFunc(target, func(c sqltable.Column) bool { return c.Name == column.Name })
			if !chosen { // what the caller has chosen is not for the database to change
				rows[i][column.Name] = existing[at]
			}
		}
		if len(rows[i]) > len(t.schema.Key) {
			updates = append(updates, rows[i])
		}
	}
	if len(updates) == 0 {
		return nil
	}
	return t.Update(ctx, updates...)
}

// insertOrLock returns nil if it has inserted the row, and otherwise the key of the row in its way.
func (s *schema) insertOrLock(ctx context.Context, tx *sql.Tx, target []sqltable.Column, c *change) (sqltable.Key, error) {
	lookup, lookupArgs, err := s.lookupStatement(target, c)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, column := range target {
		names = append(names, quotedName(column))
	}
	p := params{dialect: s.Dialect}
	insert := s.insertStatement(c, &p) + " ON CONFLICT (" + strings.Join(names, ", ") + ") DO NOTHING"
	for range maxAttempts { // another transaction may delete the row between the two statements
		if err := s.execOnRow(ctx, tx, c.key, insert, p.args); !errors.Is(err, sql.ErrNoRows) {
			return nil, err
		}
		key, err := scanValues(tx.QueryRowContext(ctx, lookup, lookupArgs...).Scan, len(s.Key))
		if !errors.Is(err, sql.ErrNoRows) {
			return key, err
		}
	}
	return nil, fmt.Errorf("it was not inserted, but no row has the same %s; check the table's triggers and policies, "+
		"and that the unique index has the collation of its columns", strings.Join(names, ", "))
}

// lookupStatement selects and locks the row that has the change's values in the target columns.
func (s *schema) lookupStatement(target []sqltable.Column, c *change) (statement string, args []any, err error) {
	p := params{dialect: s.Dialect}
	var conditions []string
	for _, column := range target {
		inKey := slices.IndexFunc(s.Key, func(key sqltable.Column) bool { return key.Name == column.Name })
		switch at := slices.Index(c.columns, quotedName(column)); {
		case inKey >= 0:
			conditions = append(conditions, column.Ref()+" = "+p.addFor(column, c.key[inKey]))
		case at >= 0:
			conditions = append(conditions, column.Ref()+" = "+p.add(c.values[at]))
		default:
			return "", nil, invalid("an upsert needs a value for each of the unique columns")
		}
	}
	statement = "SELECT " + s.KeyList(readKey) + " FROM " + s.From() + " WHERE " + strings.Join(conditions, " AND ")
	if s.Dialect == sqltable.Postgres { // in SQLite, the insert has locked the database
		statement += " FOR NO KEY UPDATE"
	}
	return statement, p.args, nil
}
