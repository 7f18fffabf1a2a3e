package sqltable

import (
	"context"
	"database/sql"
	"fmt"
	"strconv"
)

type sqlite struct{ standard }

func (sqlite) String() string                 { return "SQLite" }
func (sqlite) Param(n int) string             { return "?" + strconv.Itoa(n) }
func (sqlite) BlobType() string               { return "BLOB" }
func (sqlite) Writers() int                   { return 1 }
func (d sqlite) param(_ Column, n int) string { return d.Param(n) }

func (sqlite) identityQuery() string {
	return `SELECT file FROM pragma_database_list WHERE name = 'main'`
}

// The plus hides the declared type, by which drivers parse dates.
func (sqlite) read(c Column) string { return "+" + c.Ref() }

// substr would stop at a NUL in text.
func (sqlite) readUpTo(c Column, bytes int) string {
	return fmt.Sprintf("CASE WHEN length(CAST(%s AS BLOB)) > %d THEN zeroblob(%d) ELSE %[1]s END", c.Ref(), bytes, bytes+1)
}

func (sqlite) find(ctx context.Context, q Querier, name string) (r Relation, err error) {
	const query = `SELECT name, type = 'table' FROM sqlite_master WHERE type IN ('table', 'view') AND name = ?1 COLLATE NOCASE`
	var isTable bool
	err = q.QueryRowContext(ctx, query, name).Scan(&r.Name, &isTable)
	return r, checkTable(isTable, err)
}

// A virtual table has no pages. It keeps its rows in shadow tables, which SQLite does not
// mark as such if it lacks the module.
const sqliteRelations = `
SELECT name, EXISTS (SELECT 1 FROM sqlite_master v WHERE v.type = 'table' AND v.rootpage = 0 AND m.name = v.name || '_content')
	OR name IN (SELECT name FROM pragma_table_list WHERE type = 'shadow')
FROM sqlite_master m WHERE type = 'table' AND rootpage > 0 AND name NOT GLOB 'sqlite_*' ORDER BY name`

func (sqlite) Relations(ctx context.Context, q Querier) (all []Relation, err error) {
	err = Each(ctx, q, func(rows *sql.Rows) error {
		var r Relation
		var shadow bool
		err := rows.Scan(&r.Name, &shadow)
		if shadow {
			r.ReadOnly = "it belongs to a virtual table; fill that again from rotated data"
		}
		all = append(all, r)
		return err
	}, sqliteRelations)
	return all, err
}

// SQLite does not report a column's collation, which may differ from that of its index.
// So no index proves uniqueness in a table whose definition mentions one. A table WITHOUT
// ROWID is its own index.
const sqliteTable = `
SELECT sql NOT LIKE '%COLLATE%', EXISTS (SELECT 1 FROM pragma_index_info(?1)) FROM sqlite_master WHERE type = 'table' AND name = ?1`

const sqliteColumns = `SELECT name, type, "notnull", hidden > 1 FROM pragma_table_xinfo(?1) ORDER BY cid`

// An INTEGER PRIMARY KEY is not in the list of indexes. It holds no text to collate.
const sqliteIndexes = `
SELECT position = 0, name, is_primary, is_unique FROM (
	SELECT -1 AS id, pk - 1 AS position, name, 1 AS is_primary,
		?2 OR NOT EXISTS (SELECT 1 FROM pragma_index_list(?1) WHERE origin = 'pk') AS is_unique
	FROM pragma_table_info(?1) WHERE pk > 0
	UNION ALL
	SELECT l.seq, c.seqno, coalesce(c.name, ''), 0, l."unique" AND ?2
	FROM pragma_index_list(?1) l, pragma_index_info(l.name) c WHERE NOT l.partial
) ORDER BY id, position`

func (d sqlite) describe(ctx context.Context, q Querier, t *Table) ([]index, error) {
	t.SQL = Quote(t.Name)
	var binaryCollation bool
	if err := q.QueryRowContext(ctx, sqliteTable, t.Name).Scan(&binaryCollation, &t.withoutRowID); err != nil {
		return nil, checkTable(true, err)
	}
	err := Each(ctx, q, func(rows *sql.Rows) error {
		c := Column{dialect: d, Kind: Dynamic, Freeform: true}
		err := rows.Scan(&c.Name, &c.Type, &c.NotNull, &c.Generated)
		t.Columns = append(t.Columns, c)
		return err
	}, sqliteColumns, t.Name)
	if err != nil {
		return nil, err
	}
	return readIndexes(ctx, q, sqliteIndexes, t.Name, binaryCollation)
}

func (sqlite) physicalKey(t *Table) error {
	for _, name := range []string{"rowid", "_rowid_", "oid"} {
		if _, unused := t.Column(name); unused != nil && !t.withoutRowID {
			t.Key, t.Unique, t.Indexed = []Column{{Name: name, Kind: Dynamic, NotNull: true}}, true, true
			return nil
		}
	}
	return t.setKey(nil)
}
