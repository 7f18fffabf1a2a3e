package sqltable

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
)

// swap compares cells here rather than in SQL, where collations ignore case and trailing
// spaces. It reads them back, because the server may truncate with a mere warning.
func (d mysql) swap(ctx context.Context, tx Tx, t *Table, c Column, batch []Swap) error {
	all := make([]*Swap, len(batch))
	for i := range batch {
		all[i] = &batch[i]
	}
	matched, err := d.lockHolding(ctx, tx, t, c, all, func(s *Swap) any { return s.Old })
	if err != nil || len(matched) == 0 {
		return err
	}
	if err := d.update(ctx, tx, t, c, matched); err != nil {
		return err
	}
	intact, err := d.lockHolding(ctx, tx, t, c, matched, func(s *Swap) any { return s.New })
	if err == nil && len(intact) < len(matched) {
		return ErrAltered
	}
	for _, s := range intact {
		s.Matched = true
	}
	return err
}

// selectRows returns a condition for the rows of a batch, an expression for a row's position
// in it from 1, and the parameters of either. Only the server knows which keys are equal.
func (mysql) selectRows(t *Table, batch []*Swap) (condition, position string, keys []any) {
	equal, cases := t.CompareKey("=", 1), make([]string, len(batch))
	for i, s := range batch {
		keys, cases[i] = append(keys, s.Key...), fmt.Sprintf("WHEN %s THEN %d", equal, i+1)
	}
	return equal + strings.Repeat(" OR "+equal, len(batch)-1), "CASE " + strings.Join(cases, " ") + " END", keys
}

// lockHolding locks the rows, and returns those whose cell is the wanted one.
func (d mysql) lockHolding(ctx context.Context, tx Tx, t *Table, c Column, batch []*Swap, want func(*Swap) any) (holding []*Swap, err error) {
	condition, position, keys := d.selectRows(t, batch)
	query := fmt.Sprintf("SELECT %s, %s FROM %s WHERE %s FOR UPDATE", position, c.ReadUpTo(2*MaxCell), t.From(), condition)
	if len(batch) > 1 { // waiting while it holds locks could make the application a deadlock's victim
		query += " NOWAIT"
	}
	seen := make([]bool, len(batch))
	err = Each(ctx, tx, func(rows *sql.Rows) error {
		var n int
		var cell sql.NullString
		switch err := rows.Scan(&n, &cell); {
		case err != nil:
			return err
		case n < 1 || n > len(batch) || seen[n-1]:
			return ErrDuplicate
		}
		if seen[n-1] = true; cell.Valid && cell.String == fmt.Sprintf("%s", want(batch[n-1])) {
			holding = append(holding, batch[n-1])
		}
		return nil
	}, query, append(keys, keys...)...)
	return holding, err
}

func (d mysql) update(ctx context.Context, tx Tx, t *Table, c Column, batch []*Swap) error {
	condition, position, keys := d.selectRows(t, batch)
	args := append([]any{}, keys...)
	for _, s := range batch {
		args = append(args, s.New)
	}
	assignments := fmt.Sprintf("%s = ELT(%s%s)", c.Ref(), position, strings.Repeat(", "+c.Param(0), len(batch)))
	for _, other := range t.Columns {
		if other.onUpdate { // an explicit value prevents the automatic one
			assignments += fmt.Sprintf(", %s = %[1]s", other.Ref())
		}
	}
	_, err := tx.ExecContext(ctx, fmt.Sprintf("UPDATE %s SET %s WHERE %s", t.From(), assignments, condition), append(args, keys...)...)
	return err
}

const mysqlTriggers = `
SELECT trigger_name FROM information_schema.triggers
WHERE event_object_schema = ? AND event_object_table = ? AND event_manipulation = 'UPDATE' ORDER BY trigger_name`

// The catalog shows triggers only with this privilege. It is not listed if a role grants it.
const mysqlSeesTriggers = `
SELECT count(*) > 0 FROM (
	SELECT grantee, privilege_type FROM information_schema.user_privileges
	UNION ALL SELECT grantee, privilege_type FROM information_schema.schema_privileges WHERE ? LIKE table_schema
	UNION ALL SELECT grantee, privilege_type FROM information_schema.table_privileges WHERE table_schema = ? AND table_name = ?
) p WHERE privilege_type = 'TRIGGER' AND replace(grantee, '''', '') = current_user()`

func (mysql) triggers(ctx context.Context, q Querier, t *Table, _ Suppression, _ []string) (ts triggers, err error) {
	err = execAll(ctx, q, "SELECT * FROM "+t.SQL+" LIMIT 0")
	if ts.HiddenColumns = Denied(err); err != nil && !ts.HiddenColumns {
		return ts, err
	}
	err = Each(ctx, q, func(rows *sql.Rows) error {
		var name string
		err := rows.Scan(&name)
		ts.add(fmt.Sprintf("trigger %q", name), false)
		return err
	}, mysqlTriggers, t.Schema, t.Name)
	if err != nil || len(ts.Fired) > 0 {
		return ts, err
	}
	var sees bool
	if err = q.QueryRowContext(ctx, mysqlSeesTriggers, t.Schema, t.Schema, t.Name).Scan(&sees); !sees {
		ts.Fired, ts.Remedy = []string{"any triggers that the table has"}, "listing them takes the TRIGGER privilege"
	}
	return ts, err
}
