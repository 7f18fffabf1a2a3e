package sqltable

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"

	"github.com/tae/tae/internal/base/lazyregexp"
)

type mysql struct{ standard }

func (mysql) String() string           { return "MySQL" }
func (mysql) Param(int) string         { return "?" }
func (mysql) BlobType() string         { return "LONGBLOB" }
func (mysql) quote(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }
func (mysql) identityQuery() string    { return `SELECT concat_ws('/', @@hostname, @@port, @@server_id)` }

// Transact avoids sql.Tx, whose commit the driver cannot cancel.
func (mysql) Transact(ctx context.Context, db *sql.DB, do func(Tx) error) error {
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err = ExecAll(ctx, conn, "START TRANSACTION"); err == nil {
		err = do(conn)
	}
	if err == nil {
		err = ExecAll(ctx, conn, "COMMIT AND NO CHAIN")
	}
	if err != nil && ExecAll(ctx, conn, "ROLLBACK AND NO CHAIN") != nil {
		conn.Raw(func(any) error { return driver.ErrBadConn }) // keeps it out of the pool
	}
	return err
}

func (mysql) read(c Column) string {
	switch {
	case c.Kind == Other:
		return "CAST(" + c.Ref() + " AS CHAR)"
	case c.ordinal:
		return "CAST(" + c.Ref() + " AS UNSIGNED)"
	}
	return c.Ref()
}

// CAST would turn a value beyond max_allowed_packet into NULL.
func (mysql) readUpTo(c Column, bytes int) string {
	return fmt.Sprintf("LEFT(%s, %d)", c.Ref(), bytes+1)
}

var decimalType = lazyregexp.New(`^decimal\(\d+,\d+\)`)

// A number and a string would be compared as floats.
func (mysql) param(c Column, _ int) string {
	switch {
	case c.Kind == Bytes:
		return "CAST(? AS BINARY)"
	case c.Kind == Integer && (c.ordinal || strings.Contains(c.Type, "unsigned")):
		return "CAST(CAST(? AS DECIMAL(20)) AS UNSIGNED)" // MySQL would read the parameter as signed
	case c.Kind == Other && decimalType().MatchString(c.Type):
		return "CAST(? AS " + decimalType().FindString(c.Type) + ")"
	}
	return "?"
}

// By default, ORDER BY looks at 1024 bytes of a value, and paging would skip rows. MariaDB
// runs the first comment and MySQL the second.
func (mysql) orderedSelect() string {
	return "/*M! SET STATEMENT max_sort_length = 16384 FOR */ SELECT /*+ SET_VAR(max_sort_length = 16384) */"
}

// bound spells the comparison out, because (a, b) > (?, ?) scans the index from its start.
func (mysql) bound(t *Table, operator string, key Key, args []any) (condition string, _ []any) {
	last := len(key) - 1
	for i, c := range t.Key[:last] {
		condition += fmt.Sprintf("(%s %s %s OR %[1]s = %[3]s AND ", c.Ref(), operator[:1], c.Param(0))
		args = append(args, key[i], key[i])
	}
	c := t.Key[last]
	return condition + c.Ref() + " " + operator + " " + c.Param(0) + strings.Repeat(")", last), append(args, key[last])
}

const mysqlTables = `
SELECT t.table_schema, t.table_name, t.table_type, coalesce(e.transactions = 'YES', 0)
FROM information_schema.tables t LEFT JOIN information_schema.engines e ON e.engine = t.engine WHERE `

func scanMySQLTable(scan func(...any) error) (r Relation, kind string, err error) {
	var transactional bool
	if err = scan(&r.Schema, &r.Name, &kind, &transactional); !transactional {
		r.ReadOnly = "the table's storage engine has no transactions, so a faulty write could not be undone; convert it to InnoDB"
	}
	return r, kind, err
}

func (mysql) find(ctx context.Context, q Querier, name string) (Relation, error) {
	const query = mysqlTables + `t.table_schema = coalesce(?, database()) AND t.table_name = ?`
	r, kind, err := scanMySQLTable(q.QueryRowContext(ctx, query, nil, name).Scan)
	if schema, table, ok := strings.Cut(strings.ReplaceAll(name, "`", ""), "."); ok && errors.Is(err, sql.ErrNoRows) {
		r, kind, err = scanMySQLTable(q.QueryRowContext(ctx, query, schema, table).Scan)
	}
	return r, checkTable(!strings.Contains(kind, "VIEW"), err)
}

func (mysql) Relations(ctx context.Context, q Querier) (all []Relation, err error) {
	// The catalog hides tables and columns on which the account has no privilege. Only one
	// that may read the whole database is told that a table does not exist.
	switch err := ExecAll(ctx, q, "SELECT 1 FROM `tae privilege probe`"); mysqlNumber(err) {
	case mysqlNoTable:
	case mysqlDenied:
		all = append(all, Relation{Name: "*", Unreadable: "tables and columns that the account cannot see; grant it SELECT on the whole database"})
	default:
		return nil, cmp.Or(err, errors.New("a table has the reserved name `tae privilege probe`"))
	}
	err = Each(ctx, q, func(rows *sql.Rows) error {
		r, kind, err := scanMySQLTable(rows.Scan)
		if all = append(all, r); kind == "SYSTEM VERSIONED" {
			r.History, r.ReadOnly = true, "it is in the history of a system-versioned table; remove that with DELETE HISTORY"
			all = append(all, r)
		}
		return err
	}, mysqlTables+`t.table_schema = database() AND t.table_type NOT LIKE '%VIEW' ORDER BY t.table_name`)
	return all, err
}

const mysqlSettings = `
SELECT coalesce(@@character_set_client = 'utf8mb4' AND @@character_set_connection = 'utf8mb4' AND @@character_set_results = 'utf8mb4', 0),
	IF(@@time_zone = 'SYSTEM', @@system_time_zone = 'UTC', @@time_zone = 'UTC' OR @@time_zone LIKE '%:%'),
	@@time_zone, @@max_allowed_packet, '' IS NULL`

const mysqlColumns = `
SELECT column_name, column_type, data_type, is_nullable = 'NO', privileges NOT LIKE '%select%',
	coalesce(generation_expression, ''), lower(extra) LIKE '%on update%',
	column_name IN (SELECT column_name FROM information_schema.statistics
		WHERE table_schema = ? AND table_name = ? AND non_unique = 0 AND sub_part IS NOT NULL AND column_name IS NOT NULL)
FROM information_schema.columns WHERE table_schema = ? AND table_name = ? ORDER BY ordinal_position`

const mysqlIndexes = `
SELECT seq_in_index = 1, coalesce(column_name, ''), index_name = 'PRIMARY', non_unique = 0
FROM information_schema.statistics WHERE table_schema = ? AND table_name = ? ORDER BY index_name, seq_in_index`

func (d mysql) describe(ctx context.Context, q Querier, t *Table) ([]index, error) {
	t.SQL = d.quote(t.Schema) + "." + d.quote(t.Name)
	var unicode, fixedOffset, emptyIsNull bool
	switch err := q.QueryRowContext(ctx, mysqlSettings).Scan(&unicode, &fixedOffset, &t.timeZone, &t.maxPacket, &emptyIsNull); {
	case err != nil:
		return nil, err
	case !unicode:
		return nil, errors.New("the connection's character set must be utf8mb4; any other would replace characters")
	case emptyIsNull:
		return nil, errors.New("the connection's sql_mode must not have EMPTY_STRING_IS_NULL, under which paging ends at an empty key")
	}
	err := Each(ctx, q, func(rows *sql.Rows) error {
		c, family := Column{dialect: d}, ""
		err := rows.Scan(&c.Name, &c.Type, &family, &c.NotNull, &c.Denied, &c.expression, &c.onUpdate, &c.prefixed)
		d.classify(&c, family, fixedOffset)
		t.Columns = append(t.Columns, c)
		return err
	}, mysqlColumns, t.Schema, t.Name, t.Schema, t.Name)
	switch {
	case err != nil:
		return nil, err
	case len(t.Columns) == 0: // the catalog merely warns of a table that it cannot open
		return nil, cmp.Or(ExecAll(ctx, q, "SELECT 1 FROM "+t.SQL+" LIMIT 0"), ErrNoTable)
	case t.History:
		t.rows = t.SQL + " FOR SYSTEM_TIME ALL"
		return nil, nil
	}
	return readIndexes(ctx, q, mysqlIndexes, t.Schema, t.Name)
}

func (mysql) classify(c *Column, family string, fixedOffset bool) {
	const inexact = "its type is not sorted or compared exactly; choose another key"
	switch c.Kind = Other; family {
	case "tinyint", "smallint", "mediumint", "int", "bigint":
		c.Kind = Integer
	case "char", "varchar":
		c.Kind = Text
	case "binary", "varbinary":
		c.Kind = Bytes
	case "tinytext", "text", "mediumtext", "longtext":
		c.Kind, c.unsortable = Text, inexact
	case "tinyblob", "blob", "mediumblob", "longblob":
		c.Kind, c.unsortable = Bytes, inexact
	case "json":
		c.Kind, c.unsortable = JSON, inexact
	case "enum", "bit":
		c.ordinal = true
	case "timestamp":
		c.zoned = !fixedOffset
	case "decimal", "date", "datetime", "year", "uuid", "inet4", "inet6":
	default:
		c.unsortable = inexact
	}
	if c.prefixed && c.Kind != Other { // the values differ within what ORDER BY looks at
		c.unsortable = ""
	}
	c.Generated, c.Freeform = c.expression != "", c.Kind != Integer && c.Kind != Other
}

func (mysql) physicalKey(t *Table) error {
	t.Unordered = true
	t.ReadOnly = cmp.Or(t.ReadOnly, "the table has no usable unique key; add one, or rotate the column with --table, --key and --column")
	return nil
}
