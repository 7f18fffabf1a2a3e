package sqltable

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/tae/tae/internal/base/lazyregexp"
)

type postgres struct{ standard }

func (postgres) String() string     { return "PostgreSQL" }
func (postgres) Param(n int) string { return "$" + strconv.Itoa(n) }
func (postgres) BlobType() string   { return "bytea" }

func (postgres) Pin(ctx context.Context, tx Querier) error {
	_, err := tx.ExecContext(ctx, `SELECT set_config('DateStyle', 'ISO', true), set_config('IntervalStyle', 'postgres', true),
		set_config('extra_float_digits', '3', true), set_config('bytea_output', 'hex', true), set_config('array_nulls', 'on', true)`)
	return err
}

// The address tells a server from its clones, which share the system identifier.
func (postgres) identityQuery() string {
	return `SELECT concat_ws('/', system_identifier, inet_server_addr(), current_setting('port'), current_database()) FROM pg_control_system()`
}

func (postgres) read(c Column) string {
	if c.Kind == Integer || c.Kind == Bytes {
		return c.Ref()
	}
	return c.Ref() + "::text"
}

// readUpTo avoids counting characters and converting a value twice, which are both slow.
func (postgres) readUpTo(c Column, bytes int) string {
	switch c.Kind {
	case Bytes:
		return fmt.Sprintf("substr(%s, 1, %d)", c.Read(), bytes+1)
	case Text:
		return fmt.Sprintf("CASE WHEN octet_length(%s) > %d THEN substr(%[1]s, 1, %[3]d) ELSE %[1]s END", c.Read(), bytes, bytes+1)
	}
	return fmt.Sprintf("substr(convert_to(%s, 'UTF8'), 1, %d)", c.Read(), bytes+1)
}

func (d postgres) param(c Column, n int) string {
	switch c.Kind {
	case Integer:
		return d.Param(n) + "::bigint"
	case Bytes:
		return d.Param(n) + "::bytea"
	}
	return d.Param(n) + "::text::" + c.Type
}

const postgresTable = `
SELECT n.nspname, c.relname, c.relkind IN ('r', 'p')
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE c.oid = coalesce(to_regclass($1), to_regclass($2), to_regclass($3))`

var quotedName = lazyregexp.New(`^("[^"]*")+\.("[^"]*")+$`)

func (postgres) find(ctx context.Context, q Querier, name string) (r Relation, err error) {
	qualified := strings.Replace(Quote(strings.ReplaceAll(name, `"`, "")), ".", `"."`, 1)
	folded := strings.ToLower(qualified)
	if quotedName().MatchString(name) {
		qualified, folded = name, name
	}
	var isTable bool
	err = q.QueryRowContext(ctx, postgresTable, Quote(name), qualified, folded).Scan(&r.Schema, &r.Name, &isTable)
	return r, checkTable(isTable, err)
}

// A partitioned table with a primary key stands for its partitions, on which roles rarely
// have privileges. Without one, only the partitions can address their rows.
const postgresRelations = `
WITH keyed AS (SELECT indrelid FROM pg_index WHERE indisprimary AND indisvalid)
SELECT n.nspname, c.relname, c.relkind::text, above.names::text
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace, LATERAL (
	SELECT coalesce(json_agg(pn.nspname || '.' || p.relname), '[]') AS names, bool_or(p.oid IN (TABLE keyed)) AS keyed
	FROM pg_partition_ancestors(c.oid) a JOIN pg_class p ON p.oid = a.relid JOIN pg_namespace pn ON pn.oid = p.relnamespace
	WHERE c.relispartition AND p.oid <> c.oid) above
WHERE n.nspname !~ '^(pg_|information_schema$)' AND c.relispopulated AND above.keyed IS NOT TRUE
	AND (c.relkind IN ('r', 'm', 'f') OR c.relkind = 'p' AND c.oid IN (TABLE keyed))
UNION ALL SELECT 'pg_catalog', 'pg_largeobject', 'large', '[]' WHERE EXISTS (SELECT FROM pg_largeobject_metadata)
ORDER BY 1, 2`

func (postgres) Relations(ctx context.Context, q Querier) (all []Relation, err error) {
	err = Each(ctx, q, func(rows *sql.Rows) error {
		var r Relation
		var kind, ancestors string
		if err := rows.Scan(&r.Schema, &r.Name, &kind, &ancestors); err != nil {
			return err
		}
		switch kind {
		case "r":
			r.alone = true
		case "m":
			r.ReadOnly = "it is in a materialized view; refresh that once its tables are rotated"
		case "f":
			r.Unreadable = "foreign table; check it at its source"
		case "large":
			r.ReadOnly = "it is in a large object; export it, rotate the file and import it again"
		}
		err := json.Unmarshal([]byte(ancestors), &r.Ancestors)
		all = append(all, r)
		return err
	}, postgresRelations)
	return all, err
}

// A domain shares the output function and the category of its base type. e is the element
// of an array. Unknown types count as free-form.
const postgresColumns = `
SELECT a.attname, format_type(a.atttypid, -1), a.attnotnull, CASE
	WHEN y.typoutput::text IN ('int2out', 'int4out', 'int8out') THEN 'integer'
	WHEN y.typoutput::text IN ('json_out', 'jsonb_out') THEN 'json'
	WHEN y.typoutput::text = 'byteaout' THEN 'bytes'
	WHEN y.typcategory = 'S' THEN 'text'
	ELSE 'other' END,
	coalesce(e.typcategory, y.typcategory) NOT IN ('B', 'D', 'E', 'G', 'I', 'N', 'T', 'V')
		AND coalesce(e.typoutput, y.typoutput)::text NOT IN ('uuid_out', 'tsvectorout'),
	coalesce(e.typoutput::text = 'byteaout', false), NOT has_column_privilege(a.attrelid, a.attnum, 'SELECT'),
	coalesce((SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = a.attrelid AND adnum = a.attnum AND a.attgenerated <> ''), ''),
	EXISTS (SELECT FROM pg_operator o JOIN pg_type operand ON operand.oid = o.oprleft
		WHERE o.oprname = '>' AND o.oprright = o.oprleft AND operand.typoutput = y.typoutput AND NOT pg_operator_is_visible(o.oid)),
	row_security_active(a.attrelid)
FROM pg_attribute a JOIN pg_type y ON y.oid = a.atttypid LEFT JOIN pg_type b ON b.oid = y.typbasetype
LEFT JOIN pg_type e ON y.typcategory = 'A' AND e.oid = coalesce(b.typelem, y.typelem)
WHERE a.attrelid = $1::text::regclass AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum`

// A unique index proves nothing about inheriting tables, or under another collation.
const postgresIndexes = `
SELECT n = 0, coalesce(a.attname, ''), i.indisprimary,
	i.indisunique AND NOT (c.relkind = 'r' AND c.relhassubclass AND NOT $2) AND coalesce(a.attcollation = i.indcollation[n], false)
FROM pg_index i JOIN pg_class c ON c.oid = i.indrelid
CROSS JOIN generate_series(0, i.indnkeyatts - 1) n
LEFT JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum = i.indkey[n]
WHERE c.oid = to_regclass($1) AND i.indisvalid AND i.indpred IS NULL ORDER BY i.indexrelid, n`

func (d postgres) describe(ctx context.Context, q Querier, t *Table) ([]index, error) {
	t.SQL = Quote(t.Schema) + "." + Quote(t.Name)
	if t.Label() == "pg_catalog.pg_largeobject" { // only superusers may read its pages
		t.rows = fmt.Sprintf("(SELECT oid::bigint, lo_get(oid, 0, %d) AS data FROM pg_largeobject_metadata)", MaxCell+1)
		t.Columns, t.Unordered = []Column{{Name: "oid", Kind: Integer}, {Name: "data", Kind: Bytes, Freeform: true}}, true
		return []index{{columns: []string{"oid"}, primary: true, unique: true}}, nil
	}
	if t.alone {
		t.rows = "ONLY " + t.SQL
	}
	err := Each(ctx, q, func(rows *sql.Rows) error {
		c := Column{dialect: d}
		err := rows.Scan(&c.Name, &c.Type, &c.NotNull, &c.Kind, &c.Freeform, &c.ByteArray, &c.Denied, &c.expression, &c.offPath, &t.RowSecurity)
		c.Generated = c.expression != ""
		t.Columns = append(t.Columns, c)
		return err
	}, postgresColumns, t.SQL)
	if err != nil {
		return nil, err
	}
	return readIndexes(ctx, q, postgresIndexes, t.SQL, t.alone)
}

func (postgres) physicalKey(t *Table) error {
	t.Key, t.Unordered = []Column{{Name: "ctid", Type: "tid", Kind: Other, NotNull: true}}, true
	return nil
}
