package column

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/tae/tae/column/internal/sqlschema"
	"github.com/tae/tae/internal/sql/sqltable"
)

// keyTypesColumn is the catalog's last column in PostgreSQL. In SQLite, earlier releases could
// not insert into a catalog with another column, so the types are part of format 2's details.
const keyTypesColumn = "key_types"

// postgresKeyTypes returns the types that a Codec needs for the table's key.
func (s *schema) postgresKeyTypes() []Type {
	types := make([]Type, len(s.Key))
	for i, c := range s.Key {
		switch {
		case s.times[i] != "":
			types[i] = s.times[i]
		case c.Kind == sqltable.Integer:
			types[i] = Int
		case c.Kind == sqltable.Bytes:
			types[i] = Bytes
		case c.Type == "uuid":
			types[i] = UUIDKey
		case c.Type == "bpchar" || c.Type == "character":
			types[i] = CharKey
		default:
			types[i] = Text
		}
	}
	return types
}

// sqliteKeyTypes returns nil for PostgreSQL. A SQLite column can hold values of any type, so
// its type is empty unless its declaration and all of its rows agree.
func (s *schema) sqliteKeyTypes(ctx context.Context, q sqltable.Querier) (types []Type, err error) {
	if s.Dialect != sqltable.SQLite {
		return nil, nil
	}
	for _, c := range s.Key {
		kind, class := affinity(c.Type)
		var mixed bool
		query := "SELECT EXISTS (SELECT 1 FROM " + s.From() + " WHERE typeof(" + c.Ref() + ") <> $1)"
		if err := q.QueryRowContext(ctx, query, class).Scan(&mixed); err != nil {
			return nil, err
		}
		if mixed {
			kind = ""
		}
		types = append(types, kind)
	}
	return types, nil
}

// affinity applies SQLite's rules to a declared type, and returns the storage class too.
func affinity(declared string) (kind Type, class string) {
	has := func(word string) bool { return strings.Contains(strings.ToUpper(declared), word) }
	switch {
	case has("INT"):
		return Int, "integer"
	case has("CHAR") || has("CLOB") || has("TEXT"):
		return Text, "text"
	case has("BLOB"):
		return Bytes, "blob"
	}
	return "", ""
}

// hasKeyTypes reports whether a PostgreSQL catalog exists, and whether it has keyTypesColumn.
func (s *schema) hasKeyTypes(ctx context.Context, q sqltable.Querier) (catalog, column bool, err error) {
	const query = "SELECT to_regclass($1) IS NOT NULL, EXISTS (SELECT FROM pg_attribute WHERE attrelid = to_regclass($1) AND attname = $2)"
	err = q.QueryRowContext(ctx, query, s.beside(catalogTable), keyTypesColumn).Scan(&catalog, &column)
	return catalog, column, err
}

// upgradeCatalog adds keyTypesColumn to a catalog of an earlier release. That excludes the
// users of all encrypted tables, so it has a transaction of its own and does not wait long.
func (m *migrator) upgradeCatalog(ctx context.Context, f *field) error {
	s := m.schema
	if s.Dialect != sqltable.Postgres {
		return nil
	}
	if catalog, column, err := s.hasKeyTypes(ctx, m.config.DB); err != nil || !catalog || column {
		return err
	}
	if err := m.pinned(ctx, func(tx *sql.Tx) error {
		found, err := sqlschema.Publications(ctx, tx, s.Dialect, s.beside(catalogTable), "stop until their "+catalogTable+" has the column "+keyTypesColumn+", of type text")
		if err != nil {
			return err
		}
		return m.report(f, found...)
	}); err != nil {
		return err
	}
	alter := "ALTER TABLE " + s.beside(catalogTable) + " ADD COLUMN IF NOT EXISTS " + keyTypesColumn + " text"
	err := sqltable.Transact(ctx, m.config.DB, func(tx *sql.Tx) error { return sqltable.ExecAll(ctx, tx, "SET LOCAL lock_timeout = '1s'", alter) })
	if !sqltable.Denied(err) && !sqltable.Locked(err) {
		return err
	}
	return m.report(f, sqlschema.Finding{Outcome: sqlschema.Warning, Object: "types of the key",
		Detail: fmt.Sprintf("are not recorded, so the agent cannot check them (%v); run %s, and reindex", err, alter)})
}

// recordKeyTypes completes a new row of a PostgreSQL catalog.
func (s *schema) recordKeyTypes(ctx context.Context, tx *sql.Tx, f *field) error {
	if _, column, err := s.hasKeyTypes(ctx, tx); err != nil || !column {
		return err
	}
	types, _ := json.Marshal(s.postgresKeyTypes()) // strings always marshal
	_, err := tx.ExecContext(ctx, "UPDATE "+s.beside(catalogTable)+" SET "+keyTypesColumn+" = $1 WHERE table_name = $2 AND column_name = $3",
		string(types), f.table, f.name)
	return err
}

var knownKeyTypes = []Type{Int, Text, Bytes, Date, Timestamp, UUIDKey, CharKey}

// recordedKeyTypes returns nil if the catalog has none. The types need no authentication,
// since they only ever cause a refusal.
func (c *Codec) recordedKeyTypes() (types []Type, err error) {
	types = c.field.KeyTypes
	if c.catalogTypes != "" {
		types = nil
		err = json.Unmarshal([]byte(c.catalogTypes), &types)
	}
	if err != nil || types != nil && len(types) != len(c.keyTypes) {
		return nil, c.field.wrap(invalid("the key's types in %s are not valid; reindex the column", catalogTable))
	}
	return types, nil
}

// checkKeyTypes fails if the table's own types would bind a cell to other bytes than the
// caller's do. Only the caller could then decrypt it.
func (c *Codec) checkKeyTypes(recorded []Type, key []any) error {
	for i, actual := range recorded {
		given := c.keyTypes[i]
		if given == actual || !slices.Contains(knownKeyTypes, actual) {
			continue
		}
		want, err := actual.boundBytes(key[i])
		if got, _ := given.boundBytes(key[i]); err != nil || !bytes.Equal(got, want) {
			return invalid("part %d of the key %s has the type %s, not %s, so other readers could not decrypt the cell; correct the key types",
				i+1, c.field.rowKey, actual, given)
		}
	}
	return nil
}

// boundBytes returns what a key part of this type adds to a cell's associated data.
func (t Type) boundBytes(value any) ([]byte, error) {
	part, err := t.keyPart(value)
	if err != nil {
		return nil, err
	}
	var times keyTimes
	if t == Date || t == Timestamp {
		times = keyTimes{0: t}
	}
	return times.encode(nil, sqltable.Key{part})
}
