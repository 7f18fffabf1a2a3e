package rotatecmd

import (
	"github.com/spf13/cobra"

	sqlsource "github.com/tae/tae/internal/rotation/sql"
	"github.com/tae/tae/internal/sql/sqlopen"
)

// SQLFlags select a database, or a column of one.
type SQLFlags struct {
	DB string
	sqlsource.Source
}

func (f *SQLFlags) Add(c *cobra.Command) {
	flags := c.Flags()
	flags.StringVar(&f.DB, "db", "", sqlopen.Usage)
	flags.StringVar(&f.Table, "table", "", "with --db: `TABLE` or SCHEMA.TABLE")
	flags.StringSliceVar(&f.Key, "key", nil, "with --table: comma-separated `COLUMNS` that identify a row (default: the primary key)")
	// A list, because a second --column would otherwise silently replace the first.
	flags.StringArrayVar(&f.Columns, "column", nil, "with --table: `COLUMN` that holds the ciphertexts")
	flags.DurationVar(&f.Timeout, "db-timeout", 0, "with --db: longest wait for a statement or for the end of an outage (default: 1m)")
}

// Given reports whether any of the flags was used.
func (f *SQLFlags) Given() bool {
	return f.DB != "" || f.Table != "" || len(f.Key)+len(f.Columns)+len(f.Exclude) > 0 || f.FireTriggers || f.Timeout != 0
}
