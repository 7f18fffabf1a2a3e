package main

import (
	"github.com/spf13/cobra"

	sqlsource "github.com/tae/tae/internal/rotation/sql"
	"github.com/tae/tae/internal/sql/sqlopen"
)

// sqlFlags select a database, or a column of one.
type sqlFlags struct {
	db string
	sqlsource.Source
}

func (f *sqlFlags) add(c *cobra.Command) {
	flags := c.Flags()
	flags.StringVar(&f.db, "db", "", sqlopen.Usage)
	flags.StringVar(&f.Table, "table", "", "with --db: `TABLE` or SCHEMA.TABLE")
	flags.StringSliceVar(&f.Key, "key", nil, "with --table: comma-separated `COLUMNS` that identify a row (default: the primary key)")
	// A list, because a second --column would otherwise silently replace the first.
	flags.StringArrayVar(&f.Columns, "column", nil, "with --table: `COLUMN` that holds the ciphertexts")
	flags.DurationVar(&f.Timeout, "db-timeout", 0, "with --db: longest wait for a statement or for the end of an outage (default: 1m)")
}

// given reports whether any of the flags was used.
func (f *sqlFlags) given() bool {
	return f.db != "" || f.Table != "" || len(f.Key)+len(f.Columns)+len(f.Exclude) > 0 || f.FireTriggers || f.Timeout != 0
}
