package sqltable

import (
	"context"
	"database/sql"
	"slices"
)

// A Reference is a foreign key that points to a column.
type Reference struct {
	Table    string // that has the foreign key
	OnUpdate string // the action as in SQL, or "" if the connection does not enforce it
}

// References lists the foreign keys that point to a column.
func (t *Table) References(ctx context.Context, q Querier, c Column) (all []Reference, err error) {
	// Only an indexed column can have any, and MariaDB opens every table for the query.
	if !slices.ContainsFunc(t.indexes, func(ix index) bool { return slices.Contains(ix.columns, c.Name) }) {
		return nil, nil
	}
	err = Each(ctx, q, func(rows *sql.Rows) error {
		var r Reference
		err := rows.Scan(&r.Table, &r.OnUpdate)
		all = append(all, r)
		return err
	}, t.Dialect.referencesQuery(), t.Schema, t.Name, c.Name)
	return all, err
}

func (postgres) referencesQuery() string {
	return `
SELECT DISTINCT conrelid::regclass::text,
	CASE confupdtype WHEN 'c' THEN 'CASCADE' WHEN 'n' THEN 'SET NULL' WHEN 'd' THEN 'SET DEFAULT' ELSE 'NO ACTION' END
FROM pg_constraint JOIN pg_attribute ON attrelid = confrelid AND attnum = ANY (confkey)
WHERE confrelid = to_regclass(format('%I.%I', $1::text, $2::text)) AND attname = $3 ORDER BY 1`
}

func (mysql) referencesQuery() string {
	return `
SELECT DISTINCT k.table_name, r.update_rule FROM information_schema.key_column_usage k
JOIN information_schema.referential_constraints r USING (constraint_schema, table_name, constraint_name)
WHERE k.referenced_table_schema = ? AND k.referenced_table_name = ? AND k.referenced_column_name = ? ORDER BY 1`
}

// A foreign key that names no column points to the primary key.
func (sqlite) referencesQuery() string {
	return `
SELECT DISTINCT m.name, CASE WHEN (SELECT * FROM pragma_foreign_keys) THEN f.on_update ELSE '' END
FROM sqlite_master m, pragma_foreign_key_list(m.name) f
WHERE m.type = 'table' AND ?1 = '' AND f."table" = ?2 COLLATE NOCASE
	AND coalesce(f."to", (SELECT name FROM pragma_table_info(?2) WHERE pk = f.seq + 1)) = ?3 COLLATE NOCASE ORDER BY 1`
}
