package main

import (
	"context"
	"errors"
	"os"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/exit"
	"github.com/tae/tae/internal/rotation"
	sqlsource "github.com/tae/tae/internal/rotation/sql"
)

const rotateSQLHelp = `

With --db, a column of a PostgreSQL or SQLite table is rotated while applications use it.
Cells keep their form, and a concurrent write is never overwritten. The password comes
from PGPASSWORD or ~/.pgpass.`

// sqlHeap keeps garbage from doubling the drivers' copies of large cells, about 50 MiB.
const sqlHeap = 80 << 20

func addRotateSQL(r *rotateRun, c *cobra.Command) {
	f := new(sqlFlags)
	f.add(c)
	c.Long += rotateSQLHelp
	c.Example += "\n  tae-client rotate --db postgres://rotator@db/app --table users --column ssn"
	r.sources[sqlsource.Kind] = sqlCommandSource{f}
	r.selectors[sqlsource.Kind] = func(args []string) (string, bool) { return f.db, f.given() }
	c.Args = cobra.MatchAll(c.Args, func(_ *cobra.Command, args []string) error {
		if f.given() && (len(args) > 0 || r.tokenDir != "") {
			return exit.With(exit.Usage, errors.New("--db, --table, --key and --column cannot be combined with files, a bucket or --token-only"))
		}
		return nil
	})
}

// A sqlCommandSource is the source that the flags describe. It also limits the heap, which
// a library must not do.
type sqlCommandSource struct{ flags *sqlFlags }

func (s sqlCommandSource) Open(ctx context.Context, location string, warn func(error)) (rotation.Target, error) {
	limitSQLHeap()
	return s.flags.source().Open(ctx, location, warn)
}

func (s sqlCommandSource) OpenRange(ctx context.Context, r rotation.Range, allowed rotation.Allowlist, warn func(error)) (rotation.Target, error) {
	limitSQLHeap()
	return s.flags.source().OpenRange(ctx, r, allowed, warn)
}

func limitSQLHeap() {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(sqlHeap)
	}
}
