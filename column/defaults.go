package column

import (
	"context"
	"database/sql/driver"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/tae/tae/column/internal/sqlschema"
	"github.com/tae/tae/internal/sql/sqltable"
)

// InsertReturning is Insert for rows that may omit key columns which the database
// generates: identity and serial columns, SQLite's INTEGER PRIMARY KEY, and columns with a
// default. It returns the key columns of each row, in order. The keys are drawn before the
// insert, because the ciphertexts are bound to them.
func (t *Table) InsertReturning(ctx context.Context, rows ...Row) (keys []Row, err error) {
	rows = slices.Clone(rows)
	err = t.follow(func(t *Table) error {
		return t.withKeys(ctx, rows, func(t *Table) error { return t.Insert(ctx, rows...) })
	})
	if err != nil {
		return nil, err
	}
	return t.schema.keysOf(rows), nil
}

// withKeys completes the keys of the rows, and calls write in the same transaction.
func (t *Table) withKeys(ctx context.Context, rows []Row, write func(*Table) error) error {
	return t.run(ctx, tableUse{writes: true, atomic: true}, func(tx sqltable.Querier) error {
		if err := t.schema.generateKeys(ctx, tx, rows); err != nil {
			return err
		}
		return write(t.within(tx))
	})
}

func (s *schema) keysOf(rows []Row) (keys []Row) {
	for _, row := range rows {
		key := Row{}
		for _, c := range s.Key {
			key[c.Name] = row[c.Name]
		}
		keys = append(keys, key)
	}
	return keys
}

// generateKeys replaces the rows that omit key columns by complete ones.
func (s *schema) generateKeys(ctx context.Context, q sqltable.Querier, rows []Row) error {
	for _, c := range s.Key {
		if err := s.generate(ctx, q, c, rows); err != nil {
			return fmt.Errorf("table %q, key column %q: %w", s.Name, c.Name, err)
		}
	}
	return nil
}

// with returns a copy, since rows belong to the caller.
func (r Row) with(column string, value driver.Value) Row {
	row := Row{}
	maps.Copy(row, r)
	row[column] = value
	return row
}

// generate gives a key column a value in the rows that have none.
func (s *schema) generate(ctx context.Context, q sqltable.Querier, c sqltable.Column, rows []Row) (err error) {
	var next func() (driver.Value, error)
	for i, row := range rows {
		if row[c.Name] != nil {
			continue
		}
		if next == nil {
			if next, err = s.generator(ctx, q, c, rows); err != nil {
				return err
			}
		}
		value, err := next()
		if err != nil {
			return err
		}
		rows[i] = row.with(c.Name, value)
	}
	return nil
}

// These queries return the default of column $2, and whether it is SQLite's rowid.
const (
	postgresDefault = `
SELECT coalesce('(' || CASE WHEN attidentity <> '' THEN format('nextval(%L)', pg_get_serial_sequence($1, attname))
	WHEN attgenerated = '' THEN pg_get_expr(adbin, adrelid) END || ')::' || format_type(atttypid, atttypmod), ''), false
FROM pg_attribute LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum WHERE attrelid = to_regclass($1) AND attname = $2`
	sqliteDefault = `
SELECT coalesce(dflt_value, ''), pk > 0 AND NOT EXISTS (SELECT 1 FROM pragma_index_list($1) WHERE origin = 'pk') FROM pragma_table_xinfo($1) WHERE name = $2`
)

func (s *schema) generator(ctx context.Context, q sqltable.Querier, c sqltable.Column, rows []Row) (func() (driver.Value, error), error) {
	query, table := postgresDefault, s.SQL
	if s.Dialect == sqltable.SQLite {
		query, table = sqliteDefault, s.Name
		// The write lock comes before any read, so that no other writer takes the same rowid.
		if err := sqltable.ExecAll(ctx, q, "DELETE FROM "+s.SQL+" WHERE 0"); err != nil {
			return nil, err
		}
	}
	var expression string
	var rowid bool
	switch err := q.QueryRowContext(ctx, query, table, c.Name).Scan(&expression, &rowid); {
	case err != nil:
		return nil, err
	case rowid:
		last, err := s.lastRowid(ctx, q, c, rows)
		return func() (driver.Value, error) {
			if last == math.MaxInt64 {
				return nil, invalid("the largest rowid is in use; give the row a key")
			}
			last++
			return last, nil
		}, err
	case expression == "":
		return nil, invalid("it has no default, so the row needs a value for it")
	}
	return func() (driver.Value, error) { return evaluate(ctx, q, readAs(c, "("+expression+")")) }, nil
}

// lastRowid also counts the rows to be inserted and, under AUTOINCREMENT, deleted ones.
func (s *schema) lastRowid(ctx context.Context, q sqltable.Querier, c sqltable.Column, rows []Row) (last int64, err error) {
	var sequences bool
	err = q.QueryRowContext(ctx, "SELECT (SELECT coalesce(max("+c.Ref()+"), 0) FROM "+s.From()+"), "+
		"EXISTS (SELECT 1 FROM sqlite_master WHERE name = 'sqlite_sequence')").Scan(&last, &sequences)
	if err == nil && sequences {
		err = q.QueryRowContext(ctx, "SELECT max($1, coalesce(max(seq), 0)) FROM sqlite_sequence WHERE name = $2", last, s.Name).Scan(&last)
	}
	for _, row := range rows {
		value, _ := driver.DefaultParameterConverter.ConvertValue(row[c.Name]) // Insert reports the error
		if given, ok := value.(int64); ok {
			last = max(last, given)
		}
	}
	return last, err
}

func evaluate(ctx context.Context, q sqltable.Querier, expression string) (value any, err error) {
	err = q.QueryRowContext(ctx, "SELECT "+expression).Scan(&value)
	return value, err
}

// withDefaults adds the defaults of dropped plaintext columns, which Open has authenticated.
func (t *Table) withDefaults(ctx context.Context, rows []Row) ([]Row, error) {
	for _, f := range t.schema.fields {
		if f.Original.Default == "" || f.Unverified || f.state != encrypted {
			continue
		}
		omits := func(row Row) bool {
			return !slices.ContainsFunc(slices.Collect(maps.Keys(row)), func(name string) bool { return t.schema.field(name) == f })
		}
		if !slices.ContainsFunc(rows, omits) {
			continue
		}
		rows = slices.Clone(rows)
		fill := func(q sqltable.Querier) error {
			for i, row := range rows {
				if omits(row) {
					value, err := evaluate(ctx, q, t.schema.readDefault(f))
					if err != nil {
						return err
					}
					rows[i] = row.with(f.name, value)
				}
			}
			return nil
		}
		err := t.run(ctx, tableUse{writes: true, atomic: true}, func(q sqltable.Querier) error {
			return sqlschema.InSchema(ctx, q, t.schema.Table, func() error { return fill(q) })
		})
		if err != nil {
			return nil, f.wrap(fmt.Errorf("default: %w", err))
		}
	}
	return rows, nil
}

func (s *schema) readDefault(f *field) string {
	expression := "(" + f.Original.Default + ")"
	if s.Dialect == sqltable.Postgres {
		expression += "::" + f.Original.Type
		if f.Original.Type == "real" || f.Original.Type == "double precision" {
			expression = "(" + f.Original.Default + ")::numeric" // whose text does not depend on settings
		}
	}
	switch {
	case f.kind == Text && f.Notation != hostAddress:
		return "CAST(" + expression + " AS text)"
	case f.kind == Bytes || s.Dialect == sqltable.SQLite:
		return expression
	}
	return isoText(expression)
}
