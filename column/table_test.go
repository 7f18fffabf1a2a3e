package column

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/sqltest"
)

// A dsnConnector holds a connection string by value, as that of sql.Open does for a driver
// without one of its own. It connects to a SQLite file.
type dsnConnector struct {
	dsn, file string
	sqlite    driver.Driver
}

func (c dsnConnector) Connect(context.Context) (driver.Conn, error) { return c.sqlite.Open(c.file) }
func (c dsnConnector) Driver() driver.Driver                        { return c.sqlite }

// printed formats a value with every verb, also by pointer and in unexported fields.
func printed[T any](value *T) string {
	holder := struct {
		value   T
		pointer *T
	}{*value, value}

	var text strings.Builder
	for _, verb := range strings.Fields("v +v #v s q d x X t b c o O U e f g p") {
		for _, operand := range []any{value, *value, holder, &holder} {
			fmt.Fprintf(&text, "%"+verb, operand)
		}
	}
	return text.String()
}

func TestPrintingShowsNoCredentials(t *testing.T) {
	const password = "swordfish"
	x := newFixture(t, sqltest.SQLite(t))
	x.fill(1)
	f := x.encrypt("pay", Int, Equal).schema.fields[0]
	row := CatalogRow{Table: f.table, Column: f.name, Version: f.version, Type: f.kind, Index: f.index,
		Generation: f.generation, RowKey: f.rowKey, SQLType: f.sqlType, State: string(f.state), IndexKey: f.wrapped}

	for name, dsn := range map[string]string{
		"pgx":   "postgres://app:" + password + "@127.0.0.1/shop",
		"mysql": "app:" + password + "@tcp(127.0.0.1)/shop",
	} {
		config := x.config
		config.DB = sql.OpenDB(dsnConnector{dsn, strings.TrimPrefix(x.url, "sqlite:"), x.config.DB.Driver()})
		defer config.DB.Close()
		x.contains(printed(&config), password) // the control

		table, err := Open(t.Context(), config)
		x.check(err)
		codec, err := OpenCodec(t.Context(), config, row, Int)
		x.check(err)
		tx, err := config.DB.Begin()
		x.check(err)
		x.check(tx.Rollback())
		text := printed(table) + printed(table.WithTx(tx)) + printed(codec)

		unconnected, err := sql.Open(name, dsn)
		x.check(err)
		defer unconnected.Close()
		*table.db.Ptr() = unconnected
		if strings.Contains(text+printed(table), password) {
			t.Errorf("%s: printing shows the password", name)
		}
	}
}
