package column

import (
	"context"
	"database/sql"
	"maps"
	"slices"
	"strings"

	"github.com/tae/tae/internal/sql/sqltable"
)

// A typeGuard is the part of a keyGuard that keeps the key's types in PostgreSQL. ALTER COLUMN
// TYPE fires no trigger, but it tests every validated CHECK constraint again.
type typeGuard keyGuard

// name is all that the database's error says, so it holds the remedy.
func (g typeGuard) name() string { return g.field.objectName("decrypt_before_changing_key_type") }

// keyTypeClasses lists the types that bind a cell alike. All others bind it to their text.
var keyTypeClasses = map[Type]string{Int: "int2,int4,int8", Bytes: "bytea", Date: "date", Timestamp: "timestamp,timestamptz"}

// condition holds while every key column has a type of its present class.
func (g typeGuard) condition() string {
	var conditions []string
	for i, kind := range g.schema.postgresKeyTypes() {
		c := g.schema.Key[i]
		typeOf := "pg_typeof(" + quotedName(c) + ")"
		if class, ok := keyTypeClasses[kind]; ok {
			// The present type may be a domain.
			conditions = append(conditions, "("+typeOf+" = ANY ('{"+class+"}'::regtype[]) OR "+typeOf+" = "+g.schema.literal(c.Type)+"::regtype)")
			continue
		}
		others := strings.Join(slices.Sorted(maps.Values(keyTypeClasses)), ",")
		conditions = append(conditions, typeOf+" <> ALL ('{"+others+"}'::regtype[])")
	}
	return quotedName(g.field.valueColumn()) + " IS NULL OR " + strings.Join(conditions, " AND ")
}

// A guardedTable is the table, or one of its partitions or children.
type guardedTable struct {
	name        string // as SQL
	storesRows  bool
	hasChildren bool
	owned       bool // by this role
	declared    bool // it has the constraint, and not only by inheritance
	validated   bool
}

const postgresTypeGuarded = `
WITH RECURSIVE family (id, depth) AS (SELECT to_regclass($1)::oid, 0 UNION SELECT inhrelid, depth + 1 FROM pg_inherits JOIN family ON inhparent = id)
SELECT id::regclass::text, relkind = 'r', EXISTS (SELECT FROM pg_inherits WHERE inhparent = id), pg_has_role(relowner, 'USAGE'),
	coalesce(conislocal, false), coalesce(convalidated, false)
FROM (SELECT id, max(depth) AS depth FROM family GROUP BY id) f JOIN pg_class c ON c.oid = id
LEFT JOIN pg_constraint ON conrelid = id AND conname = $2 ORDER BY depth, id`

// tables returns parents before their children, and nothing in SQLite.
func (g typeGuard) tables(ctx context.Context, q sqltable.Querier) (tables []guardedTable, err error) {
	if g.schema.Dialect != sqltable.Postgres {
		return nil, nil
	}
	err = sqltable.Each(ctx, q, func(rows *sql.Rows) error {
		var t guardedTable
		err := rows.Scan(&t.name, &t.storesRows, &t.hasChildren, &t.owned, &t.declared, &t.validated)
		tables = append(tables, t)
		return err
	}, postgresTypeGuarded, g.schema.SQL, g.name())
	return tables, err
}

func (t guardedTable) unguarded() bool { return t.storesRows && !t.validated }

// alter runs ALTER TABLE on each table for which action returns one.
func (g typeGuard) alter(ctx context.Context, q sqltable.Querier, action func(guardedTable) string) error {
	tables, err := g.tables(ctx, q)
	if err != nil {
		return err
	}
	var statements []string
	for _, t := range tables {
		if action := action(t); action != "" {
			statements = append(statements, "ALTER TABLE "+t.name+" "+action)
		}
	}
	return sqltable.ExecAll(ctx, q, statements...)
}

// add reads no rows, and must be followed by validate. No parent passes the constraint on, since
// a table that lacks it could then not be attached.
func (g typeGuard) add(ctx context.Context, tx *sql.Tx) error {
	constraint := "ADD CONSTRAINT " + g.name() + " CHECK (" + g.condition() + ")"
	return g.alter(ctx, tx, func(t guardedTable) string {
		switch {
		case !t.storesRows || !t.owned:
			return ""
		case t.hasChildren:
			return constraint + " NO INHERIT NOT VALID"
		}
		return constraint + " NOT VALID"
	})
}

// validate reads all rows, but blocks neither readers nor writers.
func (g typeGuard) validate(ctx context.Context, db *sql.DB) error {
	return g.alter(ctx, db, func(t guardedTable) string {
		if !t.declared || t.validated {
			return ""
		}
		return "VALIDATE CONSTRAINT " + g.name()
	})
}

func (g typeGuard) drop(ctx context.Context, tx *sql.Tx) error {
	return g.alter(ctx, tx, func(t guardedTable) string {
		if !t.declared {
			return ""
		}
		return "DROP CONSTRAINT IF EXISTS " + g.name()
	})
}
