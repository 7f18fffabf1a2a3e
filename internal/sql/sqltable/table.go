package sqltable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrNoTable is returned by Describe for a table that does not exist.
var ErrNoTable = errors.New("no such table")

// A Kind is a family of column types.
type Kind string

// The kinds of column. A PostgreSQL domain has the kind of its base type.
const (
	Dynamic Kind = "dynamic" // every SQLite column: each cell has a type of its own
	Integer Kind = "integer"
	Bytes   Kind = "bytes"
	Text    Kind = "text"
	JSON    Kind = "json"
	Other   Kind = "other"
)

// A Column is a column as the catalog describes it.
type Column struct {
	Name    string
	Type    string // without a length in PostgreSQL, where it is valid SQL
	Kind    Kind
	NotNull bool

	Freeform  bool // its type can hold arbitrary text or bytes, if only as elements or fields
	ByteArray bool // it is a bytea[]
	Denied    bool // the role may not read it
	Generated bool

	dialect    Dialect
	expression string // of a generated column, if the catalog has it
	onUpdate   bool   // MySQL sets it to the current time in each update
	ordinal    bool   // MySQL sorts it by number, but would compare it with a string as text
	offPath    bool   // PostgreSQL's search_path lacks the operators by which its type sorts
	prefixed   bool   // a unique index of MySQL has only the start of its values
	zoned      bool   // MySQL shows it in a local time that repeats when daylight saving ends
	unsortable string // why it cannot be part of a key, or ""
}

// syntax returns the dialect, also of a column that the caller has constructed.
func (c Column) syntax() Dialect {
	switch {
	case c.dialect != nil:
		return c.dialect
	case c.Kind == Dynamic:
		return SQLite
	}
	return Postgres
}

// Ref returns the column as an expression. Statements must name the table by Table.From.
func (c Column) Ref() string { return "t." + c.syntax().quote(c.Name) }

// Read returns an expression for the column that no driver converts: its value is nil or
// of one of the types in a Key.
func (c Column) Read() string { return c.syntax().read(c) }

// ReadUpTo is Read, except that a longer value may be replaced by any other of more than
// this many bytes, and that text may come as a []byte unless the column is Dynamic.
func (c Column) ReadUpTo(bytes int) string { return c.syntax().readUpTo(c, bytes) }

// Withheld reports whether a value stands for one that the server did not return. MySQL does
// that, with a mere warning, if the text of a JSON document exceeds max_allowed_packet.
func (c Column) Withheld(value []byte) bool { return c.Kind == JSON && len(value) == 0 }

// Param returns parameter n, a value from Read, in a form comparable with the column.
func (c Column) Param(n int) string { return c.syntax().param(c, n) }

// NeedsPin reports whether the result of Read may depend on settings; see Dialect.Pin.
func (c Column) NeedsPin() bool { return c.syntax() == Postgres && c.Kind == Other && c.Type != "uuid" }

// sorted returns the column for ORDER BY, in the order in which conditions compare it. Without
// its operators, a citext is compared as text, and paging in its own order would skip rows.
func (c Column) sorted() string {
	if c.offPath {
		return c.Ref() + " USING <"
	}
	return c.Ref()
}

// A Table is a table with the key by which its rows are addressed. It is immutable.
type Table struct {
	Relation
	Dialect      Dialect
	SQL          string // the quoted, qualified name
	Columns, Key []Column
	Unique       bool // a constraint makes the key unique
	Indexed      bool // an index begins with the key's first column
	RowSecurity  bool // row-level security may hide rows from this role
	// Unordered is set if the key is a row's position, which changes when the row does.
	// Such a table can only be read as a whole.
	Unordered bool

	rows         string // replaces SQL in From
	withoutRowID bool
	timeZone     string // of MySQL's sessions
	maxPacket    int    // MySQL's limit on a value, in bytes
	indexes      []index
}

// An index lists column names; an expression has the name "".
type index struct {
	columns         []string
	primary, unique bool
}

// Describe looks up a table, given as TABLE or SCHEMA.TABLE. An empty key means the
// primary key. Names match exactly or, failing that, as they would unquoted.
func Describe(ctx context.Context, q Querier, name string, key []string) (*Table, error) {
	dialect, err := Detect(ctx, q)
	if err != nil {
		return nil, err
	}
	t := &Table{Dialect: dialect}
	if t.Relation, err = dialect.find(ctx, q, name); err == nil {
		t.indexes, err = dialect.describe(ctx, q, t)
	}
	if err != nil {
		return nil, fmt.Errorf("table %q: %w", name, err)
	}
	if err := t.setKey(key); err != nil {
		return nil, err
	}
	return t, nil
}

// Describe looks up a result of Dialect.Relations. The key is the primary key, else a
// unique index without NULLs, else the position of the row.
func (r Relation) Describe(ctx context.Context, q Querier, d Dialect) (*Table, error) {
	t := &Table{Relation: r, Dialect: d}
	var err error
	if t.indexes, err = d.describe(ctx, q, t); err != nil {
		return nil, err
	}
	for _, primary := range []bool{true, false} {
		unusable := func(name string) bool {
			c, err := t.Column(name)
			return err != nil || c.Denied || c.offPath || c.unsortable != "" || !primary && (!c.NotNull || c.Generated)
		}
		for _, ix := range t.indexes {
			if ix.primary == primary && ix.unique && !slices.ContainsFunc(ix.columns, unusable) {
				return t, t.setKey(ix.columns)
			}
		}
	}
	return t, d.physicalKey(t)
}

func (t *Table) setKey(names []string) error {
	for _, ix := range t.indexes {
		if len(names) == 0 && ix.primary {
			names = ix.columns
		}
	}
	if len(names) == 0 {
		return fmt.Errorf("table %s has no primary key; name the key columns that identify a row", t.SQL)
	}
	for _, name := range names {
		c, err := t.Column(name)
		if err != nil {
			return err
		}
		if t.InKey(c.Name) {
			return fmt.Errorf("the key names column %q twice", c.Name)
		}
		if c.unsortable != "" {
			return fmt.Errorf("column %q cannot be part of the key: %s", c.Name, c.unsortable)
		}
		if c.ordinal {
			c.Kind = Integer
		}
		t.Key = append(t.Key, c)
	}
	for _, ix := range t.indexes {
		covered := !slices.ContainsFunc(ix.columns, func(name string) bool { return !t.InKey(name) })
		t.Unique = t.Unique || ix.unique && covered
		t.Indexed = t.Indexed || ix.columns[0] == t.Key[0].Name
	}
	return nil
}

// InKey reports whether the column with exactly this name is part of the key.
func (t *Table) InKey(name string) bool {
	return slices.ContainsFunc(t.Key, func(c Column) bool { return c.Name == name })
}

// Column looks up a column. The error lists those that exist.
func (t *Table) Column(name string) (Column, error) {
	names := make([]string, len(t.Columns))
	for i, c := range t.Columns {
		if names[i] = Quote(c.Name); c.Name == name {
			return c, nil
		}
	}
	for _, c := range t.Columns {
		if Quote(c.Name) == name || c.Name == strings.ToLower(name) || t.Dialect != Postgres && strings.EqualFold(c.Name, name) {
			return c, nil
		}
	}
	return Column{}, fmt.Errorf("table %s has no column %q; it has %s", t.SQL, name, strings.Join(names, ", "))
}

// From returns the table with the alias t, for SELECT, UPDATE and DELETE.
func (t *Table) From() string { return cmp.Or(t.rows, t.SQL) + " AS t" }

// CompareKey returns a condition that compares the key, by an operator such as = or >,
// with a Key passed as the parameters from number first on.
func (t *Table) CompareKey(operator string, first int) string {
	params := make([]string, len(t.Key))
	for i, c := range t.Key {
		params[i] = c.Param(first + i)
	}
	return "(" + t.KeyList(Column.Ref) + ") " + operator + " (" + strings.Join(params, ", ") + ")"
}

// KeyList joins an expression of each key column, such as Column.Read, with commas.
func (t *Table) KeyList(expression func(Column) string) string {
	list := make([]string, len(t.Key))
	for i, c := range t.Key {
		list[i] = expression(c)
	}
	return strings.Join(list, ", ")
}
