package sqlschema

import (
	"context"
	"database/sql"
	"slices"

	"github.com/tae/tae/internal/sql/sqltable"
)

// These queries find the foreign keys that can change column $2.
const (
	postgresCascades = withColumn + `
SELECT 'foreign key', conname, label, '' FROM col JOIN pg_constraint ON conrelid = id AND attnum = ANY (conkey)
WHERE contype = 'f' AND conparentid = 0 AND (confupdtype IN ('c', 'n', 'd') OR confdeltype = 'd' OR confdeltype = 'n' AND NOT attnotnull)`
	sqliteCascades = `
SELECT 'foreign key to', "table", '', '' FROM pragma_foreign_key_list($1)
WHERE "from" = $2 AND (on_update NOT IN ('NO ACTION', 'RESTRICT') OR on_delete LIKE 'SET %')`
)

const postgresHazards = withFamily + `
SELECT 'blocked', 'table ' || inhparent::regclass, 'is the parent that defines the column; encrypt it there'
FROM pg_inherits JOIN pg_attribute ON attrelid = inhparent AND attname = $2 WHERE inhrelid = to_regclass($1)
UNION SELECT 'blocked', 'foreign table ' || label, 'stores its rows elsewhere; detach it first' FROM family JOIN pg_foreign_table ON ftrelid = id
ORDER BY 1, 2`

// Survey finds what stands in the way of storing, in new columns beside a column, values
// that are bound to the table's key. added says that these columns exist already.
func Survey(ctx context.Context, tx *sql.Tx, t *sqltable.Table, column string, added bool) (found Findings, err error) {
	query, name := postgresCascades, t.SQL
	if t.Dialect == sqltable.SQLite {
		query, name = sqliteCascades, t.Name
	}
	for _, key := range t.Key {
		cascades, err := objects(ctx, tx, query, name, key.Name)
		if err != nil {
			return nil, err
		}
		for _, o := range cascades {
			found.Add(Blocked, o.String(), "cascades changes to key column %q, after which the row would not decrypt; "+
				"make it RESTRICT, or "+keyRemedy, key.Name)
		}
	}
	if err := found.surveyKeyWrites(ctx, tx, t); err != nil {
		return nil, err
	}
	switch {
	case added:
	case t.Dialect == sqltable.SQLite:
		err = found.surveySQLite(ctx, tx, t)
	default:
		err = found.surveyPostgres(ctx, tx, t, column)
	}
	return found, err
}

func (f *Findings) surveySQLite(ctx context.Context, tx *sql.Tx, t *sqltable.Table) error {
	return rehearse(ctx, tx, func() error {
		broken, err := brokenBy(ctx, tx, func() error { return run(ctx, tx, "ALTER TABLE "+t.SQL+" ADD COLUMN "+marker+" BLOB") })
		*f = append(*f, broken...)
		return err
	})
}

func (f *Findings) surveyPostgres(ctx context.Context, tx *sql.Tx, t *sqltable.Table, column string) error {
	hazards, err := collect(ctx, tx, func(f *Finding) []any { return []any{&f.Outcome, &f.Object, &f.Detail} }, postgresHazards, t.SQL, column)
	if err != nil {
		return err
	}
	*f = append(*f, hazards...)
	if err := f.surveyUnvalidated(ctx, tx, t, column); err != nil {
		return err
	}
	children, err := texts(ctx, tx, withFamily+" SELECT relname FROM family JOIN pg_class c ON c.oid = id WHERE depth > 0", t.SQL)
	if err != nil {
		return err
	}
	functions, err := readFunctions(ctx, tx, t)
	for _, function := range functions {
		if function.onTable && function.copiesRows() && !containsWord(function.body, children...) { // children get the new columns too
			f.Add(Blocked, function.String(), "copies whole rows to another table, so every write would fail once there are new columns; make it name its columns")
		}
	}
	return err
}

// postgresUnvalidated lists the NOT VALID constraints that every update of a row tests, each with
// a query for the rows that violate it.
const postgresUnvalidated = withFamily + `
SELECT 'constraint', conname, label, format('SELECT FROM %s%s WHERE NOT (%s)', CASE WHEN connoinherit THEN 'ONLY ' END, id::regclass,
	coalesce(pg_get_expr(conbin, id), (SELECT quote_ident(attname) || ' IS NOT NULL' FROM pg_attribute WHERE attrelid = id AND attnum = conkey[1])))
FROM family JOIN pg_constraint ON conrelid = id WHERE contype IN ('c', 'n') AND NOT convalidated AND (depth = 0 OR coninhcount = 0) ORDER BY 3, 2`

func (f *Findings) surveyUnvalidated(ctx context.Context, tx *sql.Tx, t *sqltable.Table, column string) error {
	constraints, err := objects(ctx, tx, postgresUnvalidated, t.SQL)
	if err != nil {
		return err
	}
	for _, o := range constraints {
		var violations int64
		if err := tx.QueryRowContext(ctx, "SELECT count(*) FROM ("+o.SQL+" AND "+sqltable.Quote(column)+" IS NOT NULL) v").Scan(&violations); err != nil {
			return err
		}
		if violations > 0 {
			f.Add(Blocked, o.String(), "is NOT VALID, and rejects every update of the %d rows that violate it; correct them, or drop it for the migration", violations)
		}
	}
	return nil
}

// A Folding says which letters compare equal in either case. The empty one means none.
type Folding string

// The foldings.
const (
	FoldASCII   Folding = "ascii"
	FoldUnicode Folding = "unicode"
)

// citext folds what the database's locale does. Character 201 is É.
const postgresFolding = `
SELECT CASE WHEN 'citext' NOT IN (y.typname, coalesce(base.typname, '')) THEN '' WHEN lower(chr(201)) = chr(201) THEN 'ascii' ELSE 'unicode' END,
	coalesce((SELECT c.oid::regcollation::text FROM pg_collation c WHERE c.oid = attcollation AND NOT collisdeterministic), '')
FROM pg_attribute JOIN pg_type y ON y.oid = atttypid LEFT JOIN pg_type base ON base.oid = y.typbasetype
WHERE attrelid = to_regclass($1) AND attname = $2`

// FoldingOf returns the folding of a column of type citext or with a collation that ignores case.
func FoldingOf(ctx context.Context, q sqltable.Querier, t *sqltable.Table, column string) (folding Folding, err error) {
	if t.Dialect != sqltable.SQLite {
		var nondeterministic string
		err = q.QueryRowContext(ctx, postgresFolding, t.SQL, column).Scan(&folding, &nondeterministic)
		if err == nil && folding == "" && nondeterministic != "" {
			err = q.QueryRowContext(ctx, "SELECT CASE WHEN 'a' = 'A' COLLATE "+nondeterministic+" THEN 'unicode' ELSE '' END").Scan(&folding)
		}
		return folding, err
	}
	definition, err := readDefinition(ctx, q, t)
	if at := position(t, column); err == nil && at >= 0 && collation(definition.items[at]) == "nocase" {
		folding = FoldASCII
	}
	return folding, err
}

func position(t *sqltable.Table, column string) int {
	return slices.IndexFunc(t.Columns, func(c sqltable.Column) bool { return c.Name == column })
}
