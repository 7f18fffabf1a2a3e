package column

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tae/tae/internal/sql/sqltable"
)

// A plaintextColumn is the original of an encrypted column. A query reads it in place of the cells,
// and then filters and sorts the values as it does decrypted ones. The database's types and
// collations differ from ours, so it only gets conditions that exclude no match.
type plaintextColumn struct {
	sqltable.Column
	field *field
}

// plaintextOf returns the column that has exactly the name of f, or nil.
func (s *schema) plaintextOf(f *field) *plaintextColumn {
	at := slices.IndexFunc(s.Columns, func(c sqltable.Column) bool { return c.Name == f.name })
	if at < 0 {
		return nil
	}
	return &plaintextColumn{s.Columns[at], f}
}

// read is Column.Read for a session whose settings are not pinned. It spells times as a
// migration reads them.
func (c *plaintextColumn) read() string {
	isTime := timeTypes[c.Type] != "" || c.field.kind == Date || c.field.kind == Timestamp
	switch {
	case !c.NeedsPin() || !isTime:
		return c.Read()
	case c.Type == "timestamp with time zone":
		return "(replace(" + isoText(c.Ref()+" AT TIME ZONE 'UTC'") + ", 'T', ' ') || '+00')"
	}
	return "replace(" + isoText(c.Ref()) + ", 'T', ' ')"
}

// encode returns a result of read as its cell would decrypt.
func (c *plaintextColumn) encode(stored any) ([]byte, error) {
	if _, ok := stored.([]byte); ok { // a driver may return a nil slice for empty bytes
		stored = cellBytes(stored)
	}
	return c.field.encodeStored(c.Column, stored)
}

// sortsAlike reports whether the database orders sortKey of the column as compareValues orders the values.
func (c *plaintextColumn) sortsAlike() bool {
	kind := c.field.kind
	switch {
	case c.field.Fold != "":
		return false
	case c.Kind == sqltable.Dynamic:
		stored, _ := affinity(c.Type)
		return stored == kind
	case kind == Text:
		return c.Kind == sqltable.Text
	case kind == Bytes:
		return c.Kind == sqltable.Bytes
	case kind == Bool:
		return c.Type == "boolean"
	case kind == Date || kind == Timestamp:
		return timeTypes[c.Type] == kind
	}
	return c.Type == "numeric" || kind == Int && c.Kind == sqltable.Integer
}

// operand adds an encoded value as a parameter. Text gets no cast, since a domain could reject it.
func (c *plaintextColumn) operand(args *params, value []byte) string {
	switch kind := c.field.kind; {
	case kind == Text:
		return args.add(string(value))
	case c.Kind == sqltable.Integer:
		return args.addFor(c.Column, kind.decode(value))
	default:
		return args.addFor(c.Column, kind.plaintext(c.Column, value))
	}
}

// These expressions give text in lowercase if it is printable ASCII, and otherwise empty text:
// no database folds other letters exactly as the cells do. Users index them, as the guide shows.
const (
	postgresLowercase = `CASE WHEN %[1]s::text COLLATE "C" ~ '[^ -~]' THEN '' ELSE lower(%[1]s::text COLLATE "C") END`
	sqliteLowercase   = `CASE WHEN %[1]s GLOB '*[^ -~]*' THEN '' ELSE lower(%[1]s) END`
)

// conditions returns conditions that hold for all rows in the ranges, and perhaps for more.
func (c *plaintextColumn) conditions(ranges []bounds, args *params) (where []string) {
	first := ranges[0]
	if compareValues(first.lower, first.upper) == 0 {
		return c.equalsAny(ranges, args)
	}

	if c.sortsAlike() && first.lower != nil {
		where = append(where, sortKey(c.Column)+" >= "+c.operand(args, first.lower))
	}
	if c.sortsAlike() && first.upper != nil {
		where = append(where, sortKey(c.Column)+" <= "+c.operand(args, first.upper))
	}
	return where
}

func (c *plaintextColumn) equalsAny(values []bounds, args *params) (where []string) {
	var compared string
	var list []string
	switch f := c.field; {
	case f.Notation == hostAddress:
		return nil
	case f.Fold != "":
		compared = fmt.Sprintf(postgresLowercase, c.read())
		if c.Kind == sqltable.Dynamic {
			compared = fmt.Sprintf(sqliteLowercase, c.Ref())
		}
		list = []string{"''"}
	case c.sortsAlike():
		compared = c.Ref() // under its own collation, which its index has
	case f.kind == Text:
		compared = c.read()
	default:
		return nil
	}

	for _, b := range values {
		list = append(list, c.operand(args, b.lower))
	}
	return []string{compared + " IN (" + strings.Join(list, ", ") + ")"}
}
