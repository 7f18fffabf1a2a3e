package rotatecmd

import (
	"context"
	"errors"
	"os"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/rotation"
	sqlsource "github.com/tae/tae/internal/rotation/sql"
)

// sqlHeap keeps garbage from doubling the drivers' copies of large cells, about 50 MiB.
const sqlHeap = 80 << 20

func addRotateSQL(r *rotateRun, c *cobra.Command) {
	c.Example += "\n  tae-client rotate --db postgres://rotator@db/app"
	r.addSQLSource(c)
}

func (r *rotateRun) addSQLSource(c *cobra.Command) {
	f := new(SQLFlags)
	f.Add(c)
	c.Flags().StringSliceVar(&f.Exclude, "exclude", nil, "with --db: comma-separated `PATTERNS` to leave out, each [SCHEMA.]TABLE[.COLUMN] with * as a wildcard")
	c.Flags().BoolVar(&f.FireTriggers, "fire-triggers", false, "with --db: let updates fire triggers that could be suppressed")
	r.sources[sqlsource.Kind] = sqlCommandSource{f}
	r.selectors[sqlsource.Kind] = func(args []string) (string, bool) { return f.DB, f.Given() }
	c.Args = cobra.MatchAll(c.Args, func(_ *cobra.Command, args []string) error {
		if f.Given() && (len(args) > 0 || r.tokenDir != "") {
			return exit.With(exit.Usage, errors.New("--db and its options cannot be combined with files, a bucket or --token-only"))
		}
		return nil
	})
}

// A sqlCommandSource is the source that the flags describe. It also limits the heap, which
// a library must not do.
type sqlCommandSource struct{ flags *SQLFlags }

func (s sqlCommandSource) Open(ctx context.Context, location string, warn func(error)) (rotation.Target, error) {
	limitSQLHeap()
	return s.flags.Open(ctx, location, warn)
}

func (s sqlCommandSource) OpenRange(ctx context.Context, r rotation.Range, allowed rotation.Allowlist, warn func(error)) (rotation.Target, error) {
	limitSQLHeap()
	return s.flags.OpenRange(ctx, r, allowed, warn)
}

func limitSQLHeap() {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(sqlHeap)
	}
	if os.Getenv("GOGC") == "" { // small rows leave so little live data that the default collects on every page
		debug.SetGCPercent(300)
	}
}
