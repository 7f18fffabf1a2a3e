// Package columns measures encrypted columns on the workloads of Pallas and Grambow,
// "Three Tales of Disillusion" (TrustBus 2018), with generated data. The arms take turns,
// and their answers are compared.
package columns

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/column"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/sql/sqlopen"
	"github.com/tae/tae/internal/sql/sqltable"
)

// Options select what Run measures.
type Options struct {
	DB        string   // a PostgreSQL URL; empty for a temporary SQLite file
	Workloads []string // business, photos, range
	Scale     float64  // fraction of the paper's rows
	Script    string   // of the photo workload: A to D
	Rows      []int    // table sizes of the range workload
	Progress  func(done, total int64, what string)
}

var workloads = map[string]func(*run, context.Context) error{
	"business": (*run).business, "photos": (*run).photos, "range": (*run).ranges,
}

// Validate names the flag that is out of range.
func (o Options) Validate() error {
	switch {
	case len(o.Workloads) == 0 || slices.ContainsFunc(o.Workloads, func(name string) bool { return workloads[name] == nil }):
		return errors.New("--workload takes business, photos and range")
	case !(o.Scale >= 0.001 && o.Scale <= 10):
		return errors.New("--scale must be between 0.001 and 10")
	case scripts[o.Script].rounds == 0:
		return errors.New("--script must be A, B, C or D")
	case len(o.Rows) == 0 || slices.Min(o.Rows) < rangeRows || slices.Max(o.Rows) > 1e8:
		return errors.New("--rows must be between 100 and 100000000")
	}
	return nil
}

// An arm is one way to store a workload's data.
type arm int

const (
	plaintext arm = iota
	published
	ours
	arms
)

func (a arm) String() string { return [...]string{"plaintext", "published", "ours"}[a] }

type run struct {
	Options
	config  column.Config
	db      *sql.DB
	dialect sqltable.Dialect
	schema  string // with its dot
	random  *mathrand.Rand
	report  Report
}

// Run measures with valid Options, in a file or schema that it creates and removes.
func Run(ctx context.Context, cl *client.Client, keyset *client.Keyset, o Options) (_ *Report, err error) {
	r := &run{Options: o}
	open := r.openPostgres
	if o.DB == "" {
		open = r.openSQLite
	}
	cleanup, err := open(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, cleanup()) }()
	r.config, r.report.Database = column.Config{DB: r.db, Client: cl, Keyset: keyset}, r.dialect.String()
	for _, name := range slices.Compact(slices.Sorted(slices.Values(o.Workloads))) {
		r.random = mathrand.New(mathrand.NewPCG(2018, 1))
		if err := workloads[name](r, ctx); err != nil {
			return nil, fmt.Errorf("workload %s: %w", name, err)
		}
	}
	return &r.report, nil
}

func (r *run) openSQLite(ctx context.Context) (cleanup func() error, err error) {
	dir, err := os.MkdirTemp("", "tae-bench-")
	if err != nil {
		return nil, err
	}
	path := filepath.Join(dir, "columns.db")
	if err = os.WriteFile(path, nil, 0o600); err == nil {
		r.db, err = sqlopen.Open(ctx, "sqlite:"+path)
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	r.dialect, cleanup = sqltable.SQLite, func() error { return errors.Join(r.db.Close(), os.RemoveAll(dir)) }
	if err := r.exec(ctx, "PRAGMA journal_mode = WAL"); err != nil {
		return nil, errors.Join(err, cleanup())
	}
	return cleanup, nil
}

func (r *run) openPostgres(ctx context.Context) (cleanup func() error, err error) {
	if r.db, err = sqlopen.Open(ctx, r.DB); err != nil {
		return nil, err
	}
	name := "tae_bench_" + strings.ToLower(rand.Text())
	if r.dialect, err = sqltable.Detect(ctx, r.db); err == nil && r.dialect != sqltable.Postgres {
		err = exit.With(exit.Usage, errors.New("--db takes a PostgreSQL database; omit it to measure SQLite"))
	} else if err == nil {
		err = r.exec(ctx, "CREATE SCHEMA "+name)
	}
	if err != nil {
		return nil, errors.Join(err, r.db.Close())
	}
	r.schema = name + "."
	return func() error {
		return errors.Join(r.exec(context.WithoutCancel(ctx), "DROP SCHEMA "+name+" CASCADE"), r.db.Close())
	}, nil
}

func (r *run) exec(ctx context.Context, statements ...string) error {
	return sqltable.ExecAll(ctx, r.db, statements...)
}

func (r *run) scaled(count int) int { return max(1, int(float64(count)*r.Scale)) }

// each runs every arm once and adds its time to the totals.
func (t *Times) each(do func(arm) error) error {
	for a := range arms {
		if err := t.measure(a, do); err != nil {
			return err
		}
	}
	return nil
}

func (t *Times) measure(a arm, do func(arm) error) error {
	start := time.Now()
	if err := do(a); err != nil {
		return fmt.Errorf("%v: %w", a, err)
	}
	*t.of(a) += time.Since(start).Seconds()
	return nil
}

func randomKey() []byte {
	key := make([]byte, 32)
	rand.Read(key)
	return key
}

var errDisagree = errors.New("the arms returned different rows")
