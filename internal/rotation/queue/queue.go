// Package queue distributes the ranges of a rotation to workers as River jobs in
// PostgreSQL. It holds locations, names and counts: no object, token or credential.
package queue

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"

	"github.com/tae/tae/internal/sql/sqltable"
)

// schema keeps the queue apart from an application's own River tables: River's leader
// discards stuck jobs of kinds that it does not know.
const schema = "tae_rotate"

// installLock is the advisory lock held while the tables are created.
const installLock = 0x7461655f726f74 // "tae_rot"

const createRuns = `CREATE TABLE IF NOT EXISTS tae_rotate.run (
	id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
	created_at timestamptz NOT NULL DEFAULT now(),
	settings jsonb NOT NULL,
	unqueued jsonb NOT NULL DEFAULT '{}')`

// A Queue is safe for concurrent use.
type Queue struct {
	pool *pgxpool.Pool
	jobs *river.Client[pgx.Tx] // inserts and cancels; Work has a client of its own
	log  *slog.Logger
}

// New returns the queue in a database, and takes ownership of the pool.
func New(pool *pgxpool.Pool, log *slog.Logger) (*Queue, error) {
	jobs, err := river.NewClient(riverpgxv5.New(pool), &river.Config{Schema: schema, Logger: riverLog(log)})
	if err != nil {
		pool.Close()
		return nil, err
	}
	return &Queue{pool: pool, jobs: jobs, log: log}, nil
}

// closeLimit is how long Close waits for a database that hangs.
const closeLimit = 250 * time.Millisecond

// Close closes the connections.
func (q *Queue) Close() {
	closed := make(chan struct{})
	go func() { q.pool.Close(); close(closed) }()
	select {
	case <-closed:
	case <-time.After(closeLimit):
	}
}

// install creates or upgrades the tables. It needs no CREATE privilege if they are current.
func (q *Queue) install(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, sqltable.DefaultTimeout)
	defer cancel()
	pooled, err := q.pool.Acquire(ctx)
	if err != nil {
		return err
	}
	conn := pooled.Hijack()
	defer conn.Close(ctx)
	// The lock belongs to a transaction, since a pooler keeps sessions open.
	err = pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, "SELECT pg_advisory_xact_lock($1)", int64(installLock)); err != nil {
			return err
		}
		return q.migrate(ctx)
	})
	if err != nil {
		return fmt.Errorf("setting up the queue in schema %s: %w", schema, err)
	}
	return nil
}

func (q *Queue) migrate(ctx context.Context) error {
	var hasSchema, hasRuns bool
	err := q.pool.QueryRow(ctx, "SELECT to_regnamespace('tae_rotate') IS NOT NULL, to_regclass('tae_rotate.run') IS NOT NULL").Scan(&hasSchema, &hasRuns)
	if err == nil && !hasSchema {
		_, err = q.pool.Exec(ctx, "CREATE SCHEMA "+schema)
	}
	if err == nil && !hasRuns {
		_, err = q.pool.Exec(ctx, createRuns)
	}
	migrator, invalid := rivermigrate.New(riverpgxv5.New(q.pool), &rivermigrate.Config{Schema: schema, Logger: riverLog(q.log)})
	if err = errors.Join(err, invalid); err != nil {
		return err
	}
	_, err = migrator.Migrate(ctx, rivermigrate.DirectionUp, nil)
	return err
}

// riverLog drops River's routine messages.
func riverLog(log *slog.Logger) *slog.Logger { return slog.New(warningsOnly{log.Handler()}) }

type warningsOnly struct{ slog.Handler }

func (warningsOnly) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }
