package queue

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"

	"github.com/tae/tae/internal/base/retry"
	"github.com/tae/tae/internal/sql/sqltable"
)

// installLock is the advisory lock held while the tables are created.
const installLock = 0x7461655f726f74 // "tae_rot"

const createRuns = `CREATE TABLE IF NOT EXISTS tae_rotate.run (
	id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
	created_at timestamptz NOT NULL DEFAULT now(),
	settings jsonb NOT NULL,
	unqueued jsonb NOT NULL DEFAULT '{}')`

var errInstalling = errors.New("another process is setting it up, and has not finished")

// install creates or upgrades the tables. It needs no CREATE privilege if they are current.
//
// Whoever holds the lock needs a second connection. Behind a pooler, a process that waited for the
// lock in the database could occupy that connection, so the others wait outside and try again.
func (q *Queue) install(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, sqltable.DefaultTimeout)
	defer cancel()
	migrator, err := rivermigrate.New(riverpgxv5.New(q.pool), &rivermigrate.Config{Schema: schema, Logger: riverLog(q.log)})
	if err != nil {
		return err
	}

	var last error
	policy := retry.Policy{Initial: 50 * time.Millisecond, Max: time.Second}
	err = policy.Do(ctx, func(err error) bool { return err == errInstalling }, func() error {
		if q.isInstalled(ctx, migrator) {
			return nil
		}
		last = q.migrateAlone(ctx, migrator)
		return last
	})
	if errors.Is(err, context.DeadlineExceeded) && last == errInstalling {
		err = fmt.Errorf("%w: %w", last, err)
	}
	if err != nil {
		return fmt.Errorf("setting up the queue in schema %s: %w", schema, err)
	}
	return nil
}

// isInstalled needs no lock, so that many workers do not take turns for nothing. An error may come
// of another's migration; if it lasts, migrateAlone reports it.
func (q *Queue) isInstalled(ctx context.Context, migrator *rivermigrate.Migrator[pgx.Tx]) bool {
	_, hasRuns, err := q.findTables(ctx)
	if err != nil || !hasRuns {
		return false
	}
	result, err := migrator.Validate(ctx, nil)
	return err == nil && result.OK
}

func (q *Queue) findTables(ctx context.Context) (hasSchema, hasRuns bool, err error) {
	err = q.pool.QueryRow(ctx, "SELECT to_regnamespace('tae_rotate') IS NOT NULL, to_regclass('tae_rotate.run') IS NOT NULL").Scan(&hasSchema, &hasRuns)
	return hasSchema, hasRuns, err
}

// migrateAlone returns errInstalling if another process has the lock.
func (q *Queue) migrateAlone(ctx context.Context, migrator *rivermigrate.Migrator[pgx.Tx]) error {
	pooled, err := q.pool.Acquire(ctx)
	if err != nil {
		return err
	}
	conn := pooled.Hijack()
	defer conn.Close(ctx)

	// The lock belongs to a transaction, since a pooler keeps sessions open.
	return pgx.BeginTxFunc(ctx, conn, mayIdle, func(tx pgx.Tx) error {
		var locked bool
		if err := tx.QueryRow(ctx, "SELECT pg_try_advisory_xact_lock($1)", int64(installLock)).Scan(&locked); err != nil {
			return err
		}
		if !locked {
			return errInstalling
		}
		return q.migrate(ctx, migrator)
	})
}

func (q *Queue) migrate(ctx context.Context, migrator *rivermigrate.Migrator[pgx.Tx]) error {
	hasSchema, hasRuns, err := q.findTables(ctx)
	if err == nil && !hasSchema {
		_, err = q.pool.Exec(ctx, "CREATE SCHEMA "+schema)
	}
	if err == nil && !hasRuns {
		_, err = q.pool.Exec(ctx, createRuns)
	}
	if err != nil {
		return err
	}
	_, err = migrator.Migrate(ctx, rivermigrate.DirectionUp, nil)
	return err
}
