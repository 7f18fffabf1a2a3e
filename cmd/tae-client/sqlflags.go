package main

import (
	"context"
	"database/sql"

	"github.com/spf13/cobra"

	"github.com/tae/tae/client/sqlstore"
	sqlsource "github.com/tae/tae/internal/rotation/sql"
	"github.com/tae/tae/internal/sqlopen"
)

// sqlFlags select a column of a database.
type sqlFlags struct {
	db, table    string
	key, columns []string
}

func (f *sqlFlags) add(c *cobra.Command) {
	flags := c.Flags()
	flags.StringVar(&f.db, "db", "", sqlopen.Usage)
	flags.StringVar(&f.table, "table", "", "with --db: `TABLE` or SCHEMA.TABLE")
	flags.StringSliceVar(&f.key, "key", nil, "with --db: comma-separated `COLUMNS` that identify a row (default: the primary key)")
	// A list, because a second --column would otherwise silently replace the first.
	flags.StringArrayVar(&f.columns, "column", nil, "with --db: `COLUMN` that holds the ciphertexts")
}

// given reports whether any of the flags was used.
func (f *sqlFlags) given() bool {
	return f.db != "" || f.table != "" || len(f.key)+len(f.columns) > 0
}

// open returns the column and its database, which the caller closes.
func (f *sqlFlags) open(ctx context.Context, warn func(error)) (*sqlstore.Store, *sql.DB, error) {
	return f.source().OpenColumn(ctx, f.db, warn)
}

func (f *sqlFlags) source() sqlsource.Source {
	return sqlsource.Source{Table: f.table, Key: f.key, Columns: f.columns}
}
