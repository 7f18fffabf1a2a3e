// Package sqlvacuum tells users how to remove a dropped column from a database's files.
package sqlvacuum

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/tae/tae/internal/sql/sqltable"
)

// Advice completes the sentence "Logs still hold the plaintext, and so ...". It names the table as the
// database does, since the role that follows the advice may have another search path. If the database
// does not respond, the advice covers both dialects and leaves the name to the user.
func Advice(ctx context.Context, db *sql.DB, table string, key []string) string {
	// The statistics hold the most common values, and samples of the others.
	const postgres = "do the files of the table and of pg_statistic until the database's owner runs: VACUUM FULL %s, pg_statistic, pg_statistic_ext_data"
	switch described, err := sqltable.Describe(ctx, db, table, key); {
	case err != nil:
		return "does SQLite's file until VACUUM. In PostgreSQL, so " + fmt.Sprintf(postgres, "SCHEMA.TABLE")
	case described.Dialect == sqltable.Postgres:
		return fmt.Sprintf(postgres, described.SQL)
	}
	return "does the database's file until VACUUM"
}
