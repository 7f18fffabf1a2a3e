package column

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tae/tae/internal/base/retry"
	"github.com/tae/tae/internal/sql/sqltable"
)

// errGaveWay marks a transaction that was rolled back under sqltable.GiveWay.
var errGaveWay = errors.New("other transactions hold locks that the backfill needs")

// A backfill writes cells and tokens while the table is in use.
type backfill struct {
	*encryption
	// unlocked suppresses the triggers without blocking writers. It is nil if they must be disabled instead.
	unlocked *sqltable.Rewrite
	// patience is the session's lock_timeout. Zero is no limit.
	patience time.Duration
	// busyTable is the one of Rewrite.Locks at which the latest transaction gave way, or "".
	busyTable string
}

func (e *encryption) newBackfill(ctx context.Context) (*backfill, error) {
	b := &backfill{encryption: e}
	to := e.field.storage()

	// This way takes a privilege, and would silence the POPE trigger too.
	unlocked, err := e.schema.PlanRewrite(ctx, e.config.DB, sqltable.Suppress, to.Value, to.Token)
	if err != nil {
		return nil, err
	}
	if len(unlocked.Suppressed) > 0 && len(unlocked.Fired) == 0 && e.field.index != POPE {
		b.unlocked = unlocked
	}
	if e.schema.Dialect != sqltable.Postgres {
		return b, nil
	}

	var milliseconds int64
	err = e.pinned(ctx, func(tx *sql.Tx) error { // behind a pooler, only a transaction has the setting
		return tx.QueryRowContext(ctx, "SELECT setting::bigint FROM pg_settings WHERE name = 'lock_timeout'").Scan(&milliseconds)
	})
	b.patience = time.Duration(milliseconds) * time.Millisecond
	return b, err
}

// write stores a page. Where a rotation leaves a locked row to its next run, a backfill must
// finish, so it tries a single row again until the session's lock_timeout has passed.
func (b *backfill) write(ctx context.Context, page []sqltable.Row) (err error) {
	gaveWay := func(err error) bool { return errors.Is(err, errGaveWay) }
	policy := retry.Policy{Initial: 10 * time.Millisecond, Max: time.Second, Timeout: b.patience}

	sqltable.InHalves(page, func(rows []sqltable.Row) (split bool) {
		if err != nil {
			return false
		}
		commit := func() error { return b.pinned(ctx, func(tx *sql.Tx) error { return b.update(ctx, tx, rows) }) }
		if len(rows) == 1 {
			if failure := policy.Do(ctx, gaveWay, commit); failure != nil {
				err = b.field.wrapRow(rows[0].Key, failure)
			}
			return false
		}

		failure := commit()
		if !gaveWay(failure) {
			err = failure
		}
		return gaveWay(failure)
	})
	return err
}

func (b *backfill) update(ctx context.Context, tx *sql.Tx, rows []sqltable.Row) (err error) {
	rewrite := b.unlocked
	if rewrite == nil {
		to := b.field.storage()
		if rewrite, err = b.planWithoutTriggers(ctx, tx, b.field, to.Value, to.Token); err != nil {
			return err
		}
	}
	store := func() error { return b.store(ctx, tx, rows) }
	if b.schema.Dialect != sqltable.Postgres {
		return rewrite.Run(ctx, tx, store)
	}

	if err := b.awaitFirstLock(ctx, tx, rewrite.Locks, rows); err != nil {
		return err
	}
	if err := sqltable.GiveWay(ctx, tx); err != nil {
		return err
	}
	if err = b.lockTables(ctx, tx, rewrite.Locks); err == nil {
		err = rewrite.Run(ctx, tx, store)
	}
	if sqltable.Locked(err) {
		return fmt.Errorf("%w: %w", errGaveWay, err)
	}
	return err
}

// awaitFirstLock makes the one long wait that a transaction can afford. It spends that on the lock
// that is most likely busy, which short waits might never get: PostgreSQL, for example, cancels
// an autovacuum only for a transaction that has waited for a second.
func (b *backfill) awaitFirstLock(ctx context.Context, tx *sql.Tx, tables []string, rows []sqltable.Row) error {
	switch {
	case slices.Contains(tables, b.busyTable):
		return sqltable.ExecAll(ctx, tx, b.busyTable)
	case len(rows) == 1:
		_, err := b.schema.lockUnchanged(ctx, tx, rows, b.source)
		return err
	case len(tables) > 0:
		return sqltable.ExecAll(ctx, tx, tables[0])
	}
	return nil
}

func (b *backfill) lockTables(ctx context.Context, tx *sql.Tx, tables []string) error {
	b.busyTable = ""
	for _, lock := range tables {
		if err := sqltable.ExecAll(ctx, tx, lock); err != nil {
			b.busyTable = lock
			return err
		}
	}
	return nil
}
