package column

import (
	"context"
	"database/sql"
	"strings"

	"github.com/tae/tae/column/internal/sqlschema"
	"github.com/tae/tae/internal/sql/sqltable"
)

// These queries report whether table $1 exists, and whether it has column $2.
const (
	postgresNeighbor = `SELECT count(*) > 0, count(*) FILTER (WHERE attname = $2) > 0 FROM pg_attribute JOIN pg_class c ON c.oid = attrelid
WHERE c.oid = to_regclass($1) AND relkind IN ('r', 'p')`
	sqliteNeighbor = `SELECT count(*) > 0, count(*) FILTER (WHERE c.name = $2) > 0 FROM sqlite_master m, pragma_table_info($1) c
WHERE m.type = 'table' AND m.name = $1`
)

// findNeighbor looks for another table that shares the catalog, and for a column in it.
func (s *schema) findNeighbor(ctx context.Context, q sqltable.Querier, table, column string) (exists, hasColumn bool, err error) {
	query := sqliteNeighbor
	if s.Dialect == sqltable.Postgres {
		query = postgresNeighbor
		table = s.beside(sqltable.Quote(table))
	}
	err = q.QueryRowContext(ctx, query, table, column).Scan(&exists, &hasColumn)
	return exists, hasColumn, err
}

// checkNotRenamed fails if the catalog lists an orphan for a table that is gone or lacks it. That
// is probably this table's former name, under which applications still use the column.
func (s *schema) checkNotRenamed(ctx context.Context, q sqltable.Querier, o orphan) error {
	if exists, err := s.hasCatalog(ctx, q); err != nil || !exists {
		return err
	}
	var tables []string
	err := sqltable.Each(ctx, q, func(rows *sql.Rows) error {
		tables = append(tables, "")
		return rows.Scan(&tables[len(tables)-1])
	}, "SELECT table_name FROM "+s.beside(catalogTable)+" WHERE column_name = $1 AND generation = $2", o.name, o.generation)
	if err != nil {
		return err
	}

	for _, former := range tables {
		_, hasColumn, err := s.findNeighbor(ctx, q, former, o.name+sqltable.ValueSuffix)
		if err != nil {
			return err
		}
		if !hasColumn {
			return invalid("%s lists column %q for table %q, which does not exist or lacks it; if that is now table %q, "+
				"set Config.RenamedFrom, and otherwise delete that row", catalogTable, o.name, former, s.Name)
		}
	}
	return nil
}

// checkOneName keeps a new column from being bound to another table name than the others are.
// No Table could then read a whole row.
func (e *encryption) checkOneName(ctx context.Context) error {
	s := e.schema
	var found sqlschema.Findings
	for _, c := range s.Columns {
		name, ok := strings.CutSuffix(c.Name, sqltable.ValueSuffix)
		if !ok || s.field(name) != nil {
			continue
		}
		o := s.findOrphan(name)
		if o == nil {
			continue
		}
		if err := s.checkNotRenamed(ctx, e.config.DB, *o); err != nil {
			return e.field.wrap(err)
		}
		found.Add(sqlschema.Warning, "column "+quotedName(c), "looks encrypted, but %s does not list it; "+
			"unless it is the application's own, restore its row or, if the table was renamed, set Config.RenamedFrom", catalogTable)
	}
	return e.report(e.field, found...)
}

// These queries list the tables other than $2 that have a column $1 of their own: a label, the
// name, and the catalog beside it or "". They omit those whose catalog this role may not read.
const (
	postgresSameColumn = `
SELECT c.oid::regclass::text, c.relname, coalesce(listing.oid::regclass::text, '')
FROM pg_class c JOIN pg_attribute ON attrelid = c.oid
LEFT JOIN pg_class listing ON listing.relnamespace = c.relnamespace AND listing.relname = '` + catalogTable + `'
WHERE attname = $1 AND atttypid = 'bytea'::regtype AND attinhcount = 0 AND c.oid <> to_regclass($2)
	AND c.relkind IN ('r', 'p') AND c.relpersistence <> 't'
	AND (listing.oid IS NULL OR has_schema_privilege(c.relnamespace, 'USAGE') AND has_table_privilege(listing.oid, 'SELECT'))
ORDER BY 1`
	sqliteSameColumn = `
WITH ordinary AS MATERIALIZED (SELECT name FROM sqlite_master WHERE type = 'table' AND rootpage > 0)
SELECT printf('"%w"', t.name), t.name, '` + catalogTable + `' FROM ordinary t, pragma_table_info(t.name) c
WHERE c.name = $1 AND t.name <> $2 ORDER BY 1`
)

// nameArchives warns of the tables that have the column of f's cells, but no catalog row. Detached
// partitions and history tables are read with the row of f, which is about to change.
func (m *migrator) nameArchives(ctx context.Context, f *field, consequence string) (found sqlschema.Findings, err error) {
	query, self := postgresSameColumn, m.schema.SQL
	if m.schema.Dialect == sqltable.SQLite {
		query, self = sqliteSameColumn, m.schema.Name
	}
	type table struct{ label, name, catalog string }
	var tables []table
	err = sqltable.Each(ctx, m.config.DB, func(rows *sql.Rows) error {
		var t table
		err := rows.Scan(&t.label, &t.name, &t.catalog)
		tables = append(tables, t)
		return err
	}, query, f.valueColumn().Name, self)
	if err != nil {
		return nil, err
	}

	for _, t := range tables {
		var listed bool
		if t.catalog != "" {
			query := "SELECT count(*) > 0 FROM " + t.catalog + " WHERE table_name = $1 AND column_name = $2"
			if err := m.config.DB.QueryRowContext(ctx, query, t.name, f.name).Scan(&listed); err != nil {
				return nil, err
			}
		}
		if !listed {
			found.Add(sqlschema.Warning, "table "+t.label, "has a column %q that %s does not list; if its cells come from this table, %s "+
				"until you move it to a schema or database of its own, and reindex it there with Config.RenamedFrom %q, Migration.Type %q and Migration.Index",
				f.valueColumn().Name, catalogTable, consequence, f.table, f.kind)
		}
	}
	return found, nil
}
