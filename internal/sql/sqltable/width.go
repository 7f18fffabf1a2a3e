package sqltable

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/bits"
	"strings"
	"unicode/utf8"
)

// A Width is the limit that a column's type sets on the length of its cells. It knows nothing of
// check constraints, triggers or the elements of arrays.
type Width struct {
	Limit int64 // 0 if there is none
	Bytes bool  // the unit is bytes, not characters
}

// Length returns the length of a cell in the unit of the limit. Text is in UTF-8.
func (w Width) Length(cell []byte) int64 {
	if w.Bytes {
		return int64(len(cell))
	}
	return int64(utf8.RuneCount(cell))
}

// Unit returns the plural of the unit.
func (w Width) Unit() string {
	if w.Bytes {
		return "bytes"
	}
	return "characters"
}

// Width looks up the width of a column. No width would help a read-only table, so it has none.
func (t *Table) Width(ctx context.Context, q Querier, c Column) (Width, error) {
	if c.Kind != Text && c.Kind != Bytes || t.ReadOnly != "" {
		return Width{}, nil
	}
	return t.Dialect.width(ctx, q, t, c)
}

// Widening returns the statement that makes a column with a limit hold cells of this length, with room to grow.
func (t *Table) Widening(ctx context.Context, q Querier, c Column, length int64) string {
	return t.Dialect.widening(ctx, q, t, c, length)
}

func (standard) width(context.Context, Querier, *Table, Column) (Width, error) { return Width{}, nil }

func (standard) widening(context.Context, Querier, *Table, Column, int64) string { return "" }

// The modifier of varchar(n) and char(n) is n + 4. It may be that of a domain, or of a domain's domain.
// A database in SQL_ASCII takes each byte for a character.
const postgresWidth = `
WITH RECURSIVE types (id, modifier) AS (
	SELECT atttypid, atttypmod FROM pg_attribute WHERE attrelid = $1::text::regclass AND attname = $2
	UNION ALL SELECT typbasetype, typtypmod FROM pg_type JOIN types ON oid = id WHERE typtype = 'd')
SELECT coalesce(max(modifier - 4), 0), getdatabaseencoding() = 'SQL_ASCII'
FROM types WHERE id IN ('varchar'::regtype, 'bpchar'::regtype) AND modifier > 4`

func (postgres) width(ctx context.Context, q Querier, t *Table, c Column) (w Width, err error) {
	if c.Kind == Text {
		err = q.QueryRowContext(ctx, postgresWidth, t.SQL, c.Name).Scan(&w.Limit, &w.Bytes)
	}
	return w, err
}

// Only the topmost table that has a column can alter it, for all that inherit it or are its partitions.
const postgresDeclaration = `
WITH RECURSIVE tables (id, height) AS (
	SELECT $1::text::regclass::oid, 0
	UNION ALL SELECT inhparent, height + 1 FROM tables JOIN pg_inherits ON inhrelid = id)
SELECT n.nspname, r.relname, y.typtype = 'd',
	coalesce((SELECT format(' COLLATE %s.%I', collnamespace::regnamespace, collname) FROM pg_collation
		WHERE oid = a.attcollation AND collname <> 'default'), '')
FROM tables JOIN pg_class r ON r.oid = id JOIN pg_namespace n ON n.oid = r.relnamespace
JOIN pg_attribute a ON a.attrelid = id AND a.attname = $2 JOIN pg_type y ON y.oid = a.atttypid
ORDER BY height DESC LIMIT 1`

// widening repeats the collation, which a new type resets. The type of a domain cannot be altered.
func (postgres) widening(ctx context.Context, q Querier, t *Table, c Column, _ int64) string {
	schema, table := t.Schema, t.Name
	var domain bool
	var attributes string
	switch err := q.QueryRowContext(ctx, postgresDeclaration, t.SQL, c.Name).Scan(&schema, &table, &domain, &attributes); {
	case err != nil:
		attributes = unknownAttributes
	case domain:
		attributes += " /* this drops the domain; give the column its constraints and its default */"
	}
	return fmt.Sprintf("ALTER TABLE %s.%s ALTER COLUMN %s TYPE text%s;", Quote(schema), Quote(table), Quote(c.Name), attributes)
}

const unknownAttributes = " /* repeat the column's other attributes here */"

// The limit of the TEXT types is in bytes of the column's character set. Outside of UTF-8, each
// character is taken to have the size of a letter.
const mysqlWidth = `
SELECT CASE WHEN data_type NOT LIKE '%text' THEN character_maximum_length
	WHEN character_set_name = 'utf32' THEN character_octet_length DIV 4
	WHEN character_set_name IN ('ucs2', 'utf16', 'utf16le') THEN character_octet_length DIV 2
	ELSE character_octet_length END,
	coalesce(data_type LIKE '%text' AND character_set_name LIKE 'utf8%', 0) OR character_set_name IS NULL
FROM information_schema.columns WHERE table_schema = ? AND table_name = ? AND column_name = ?`

func (mysql) width(ctx context.Context, q Querier, t *Table, c Column) (w Width, err error) {
	err = q.QueryRowContext(ctx, mysqlWidth, t.Schema, t.Name, c.Name).Scan(&w.Limit, &w.Bytes)
	if errors.Is(err, sql.ErrNoRows) {
		err = fmt.Errorf("table %s no longer has column %q", t.SQL, c.Name)
	}
	return w, err
}

// widening repeats the column's attributes, since MODIFY drops those that it does not name.
func (d mysql) widening(ctx context.Context, q Querier, t *Table, c Column, length int64) string {
	var definition string
	_ = q.QueryRowContext(ctx, "SHOW CREATE TABLE "+t.SQL).Scan(new(string), &definition) // it may be denied
	return fmt.Sprintf("ALTER TABLE %s MODIFY %s %s%s;", t.SQL, d.quote(c.Name), d.widerType(c, length), d.attributes(definition, c))
}

// widerType keeps a column a VARCHAR while that is small beside the limit of a row, since TEXT
// takes no plain index and no constant default.
func (mysql) widerType(c Column, length int64) string {
	const largestVarchar = 4096
	short, long := "varchar", "longtext"
	if c.Kind == Bytes {
		short, long = "varbinary", "longblob"
	}
	size := int64(1) << bits.Len64(uint64(length))
	if size > largestVarchar || !strings.Contains(c.Type, "(") {
		return long
	}
	return fmt.Sprintf("%s(%d)", short, size)
}

// attributes returns what follows a column's type in the result of SHOW CREATE TABLE.
func (d mysql) attributes(definition string, c Column) string {
	bareType, _, _ := strings.Cut(c.Type, " ") // MariaDB counts COMPRESSED as part of the type
	for line := range strings.Lines(definition) {
		for _, name := range []string{d.quote(c.Name), Quote(c.Name), c.Name} { // by the session's settings
			if rest, found := strings.CutPrefix(line, "  "+name+" "+bareType); found {
				return strings.TrimRight(rest, ",\n")
			}
		}
	}
	return unknownAttributes
}
