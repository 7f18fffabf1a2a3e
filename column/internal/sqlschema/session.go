package sqlschema

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"slices"

	"github.com/tae/tae/internal/base/lazyregexp"
	"github.com/tae/tae/internal/sql/sqltable"
)

// supporting matches the names of the indexes and triggers that package column manages.
var supporting = lazyregexp.New(`^tae_[0-9a-f]{16}_`)

// Pin makes the text form of every value exact and the same on all servers, until tx ends.
func Pin(ctx context.Context, tx *sql.Tx, t *sqltable.Table) error {
	if t.Dialect == sqltable.SQLite {
		return nil
	}
	if err := t.Dialect.Pin(ctx, tx); err != nil {
		return err
	}
	return run(ctx, tx, `SELECT set_config(name, value, true) FROM (VALUES ('TimeZone', 'UTC'), ('lc_monetary', 'C'),
		('standard_conforming_strings', 'on'), ('quote_all_identifiers', 'off')) s (name, value)`)
}

// Exclusive calls do in a pinned transaction that excludes all other use of the table.
func Exclusive(ctx context.Context, db *sql.DB, t *sqltable.Table, do func(*sql.Tx) error) error {
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	var views []string
	if t.Dialect == sqltable.Postgres {
		if views, err = texts(ctx, conn, postgresViewLocks, t.SQL); err != nil {
			return err
		}
	} else {
		// Rebuilding a table drops it, which would cascade to the rows that refer to it.
		for _, pragma := range []string{"foreign_keys", "legacy_alter_table"} {
			restore, err := turnOff(ctx, conn, pragma)
			if err != nil {
				return err
			}
			defer restore()
		}
	}
	// A canceled transaction would be rolled back in the background, perhaps only after the
	// attempt to restore foreign_keys, which has no effect in a transaction.
	tx, err := conn.BeginTx(context.WithoutCancel(ctx), nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := lock(ctx, tx, t, views); err != nil {
		return err
	}
	if err := Pin(ctx, tx, t); err != nil {
		return err
	}
	if err := do(tx); err != nil {
		return err
	}
	return tx.Commit()
}

// postgresViewLocks returns statements that lock the table's views and change nothing.
// LOCK would extend to all the other tables that a view reads.
const postgresViewLocks = withFamily + `
SELECT DISTINCT format('ALTER VIEW %s OWNER TO %s', c.oid::regclass, relowner::regrole)
FROM family JOIN pg_depend ON refclassid = 'pg_class'::regclass AND refobjid = id
JOIN pg_rewrite r ON classid = r.tableoid AND objid = r.oid JOIN pg_class c ON c.oid = ev_class
WHERE relkind = 'v' AND relpersistence <> 't' AND pg_has_role(relowner, 'USAGE') ORDER BY 1`

// lock includes the views, which may have to be recreated. Applications lock views and
// table in either order, so at first it yields before a deadlock would abort one of them.
func lock(ctx context.Context, tx *sql.Tx, t *sqltable.Table, views []string) error {
	if t.Dialect == sqltable.SQLite { // its transactions are serializable
		return nil
	}
	// A server that defaults to repeatable read would hide the rows written during the wait.
	if err := run(ctx, tx, "SET TRANSACTION ISOLATION LEVEL READ COMMITTED"); err != nil {
		return err
	}
	var timeout string // behind a pooler it is set for this transaction, so it is not the default
	if err := tx.QueryRowContext(ctx, "SHOW lock_timeout").Scan(&timeout); err != nil {
		return err
	}
	const politeAttempts, lockNotAvailable = 10, "55P03"
	all := append(views, "LOCK TABLE "+t.SQL, "SET CONSTRAINTS ALL IMMEDIATE") // deferred checks prevent ALTER TABLE
	for range politeAttempts {
		err := run(ctx, tx, slices.Concat([]string{"SAVEPOINT tae_lock", "SET LOCAL lock_timeout = '200ms'"}, all,
			[]string{"SET LOCAL lock_timeout = " + sqltable.Quote(timeout), "RELEASE tae_lock"})...)
		if sqltable.State(err) != lockNotAvailable {
			return err
		}
		if err := run(ctx, tx, "ROLLBACK TO tae_lock", "RELEASE tae_lock"); err != nil {
			return err
		}
	}
	return run(ctx, tx, all...)
}

func turnOff(ctx context.Context, conn *sql.Conn, pragma string) (restore func(), err error) {
	var before int
	if err := conn.QueryRowContext(ctx, "PRAGMA "+pragma).Scan(&before); err != nil {
		return nil, err
	}
	ctx = context.WithoutCancel(ctx)
	return func() {
		if run(ctx, conn, fmt.Sprintf("PRAGMA %s = %d", pragma, before)) != nil {
			_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // keeps it out of the pool
		}
	}, run(ctx, conn, "PRAGMA "+pragma+" = 0")
}

// InSchema calls do with the table's schema first in the search path of a transaction, as
// the names in a Definition require.
func InSchema(ctx context.Context, tx sqltable.Querier, t *sqltable.Table, do func() error) error {
	if t.Dialect == sqltable.SQLite {
		return do()
	}
	const set = "SELECT set_config('search_path', $1, true)"
	var path string
	if err := tx.QueryRowContext(ctx, "SELECT current_setting('search_path')").Scan(&path); err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, set, sqltable.Quote(t.Schema)+", "+cmp.Or(path, "pg_temp")); err != nil {
		return err
	}
	if err := do(); err != nil {
		return err
	}
	_, err := tx.ExecContext(ctx, set, path)
	return err
}

// rehearse calls do and undoes its effects.
func rehearse(ctx context.Context, tx *sql.Tx, do func() error) error {
	if err := run(ctx, tx, "SAVEPOINT tae_plan"); err != nil {
		return err
	}
	return errors.Join(do(), run(ctx, tx, "ROLLBACK TO tae_plan", "RELEASE tae_plan"))
}

func run(ctx context.Context, q sqltable.Querier, statements ...string) error {
	for _, statement := range statements {
		if _, err := q.ExecContext(ctx, statement); err != nil {
			return fmt.Errorf("%.200q: %w", statement, err)
		}
	}
	return nil
}

// collect returns the rows of a query. fields lists where a row's columns go.
func collect[T any](ctx context.Context, q sqltable.Querier, fields func(*T) []any, query string, args ...any) (all []T, err error) {
	err = sqltable.Each(ctx, q, func(rows *sql.Rows) error {
		var row T
		err := rows.Scan(fields(&row)...)
		all = append(all, row)
		return err
	}, query, args...)
	return all, err
}

func texts(ctx context.Context, q sqltable.Querier, query string, args ...any) ([]string, error) {
	return collect(ctx, q, func(text *string) []any { return []any{text} }, query, args...)
}

func objects(ctx context.Context, q sqltable.Querier, query string, args ...any) ([]Object, error) {
	return collect(ctx, q, func(o *Object) []any { return []any{&o.Kind, &o.Name, &o.On, &o.SQL} }, query, args...)
}
