//go:build integration

package column

import (
	"context"
	"database/sql"
	"fmt"
	"testing"
	"time"

	"github.com/tae/tae/internal/sql/sqltable"
	"github.com/tae/tae/internal/testing/sqltest"
)

// A contest is an application with an open transaction, beside a backfill that has 50 rows to write.
type contest struct {
	*fixture
	owner Config
	app   *sql.Tx
}

var contestedBackfill = Migration{Column: "pay", Type: Int, Index: Equal}

// newContest makes the backfill look for a deadlock only after an hour, so that the victim of any is the application.
func newContest(t *testing.T, url, role, partitions string, triggers bool) *contest {
	c := &contest{fixture: newFixture(t, url)}
	owner := *c.fixture
	owner.config = c.asRole(role, "CREATE ON SCHEMA public")
	owner.exec("CREATE TABLE staff (id int PRIMARY KEY, pay int, stamp int DEFAULT 0) " + partitions)
	owner.exec("INSERT INTO staff SELECT i, i FROM generate_series(1, 50) i")
	owner.backfill("pay", Int)
	owner.exec("UPDATE staff SET pay = 10 * id")
	if triggers {
		owner.exec(c.stampTrigger())
	}

	c.exec("ALTER ROLE " + role + " SET deadlock_timeout = '1h'")
	c.owner = owner.config
	c.owner.DB = sqltest.Open(t, "env:TEST_ROLE_URL")

	var err error
	c.app, err = c.config.DB.BeginTx(t.Context(), nil)
	c.check(err)
	return c
}

func (c *contest) inApp(statement string) {
	c.Helper()
	c.check(errorOf(c.app.Exec(statement)))
}

// startBackfill returns once the backfill waits for a lock.
func (c *contest) startBackfill(ctx context.Context) <-chan error {
	c.Helper()
	done := make(chan error, 1)
	go func() { done <- errorOf(Encrypt(ctx, c.owner, contestedBackfill)) }()
	for !sqltest.Value[bool](c, c.config.DB, "SELECT count(*) > 0 FROM pg_locks WHERE NOT granted") {
		select {
		case err := <-done:
			c.Fatalf("the backfill met no lock: %v", err)
		case <-time.After(2 * time.Millisecond):
		}
	}
	return done
}

func TestIntegrationBackfillGivesWay(t *testing.T) {
	server := sqltest.StartPostgres(t)
	const lockRow = "SELECT FROM staff WHERE id = 25 FOR UPDATE"
	const partitions = `PARTITION BY RANGE (id); CREATE TABLE low PARTITION OF staff FOR VALUES FROM (0) TO (20);
		CREATE TABLE high PARTITION OF staff DEFAULT`

	for name, c := range map[string]struct {
		partitions   string
		triggers     bool
		first, later string // the application's statements
		stamps       int    // how often it fires the trigger
	}{
		"rows":      {"", false, lockRow, "UPDATE staff SET stamp = 0", 0},
		"table":     {"", true, lockRow, "UPDATE staff SET stamp = 0 WHERE id = 25", 1},
		"partition": {partitions, true, "UPDATE high SET stamp = 0 WHERE id = 25", "UPDATE low SET stamp = 0 WHERE id = 1", 2},
	} {
		t.Run(name, func(t *testing.T) {
			x := newContest(t, server.NewDatabase(t), "owner_"+name, c.partitions, c.triggers)
			x.inApp(c.first)
			done := x.startBackfill(t.Context())
			x.inApp(c.later)
			x.check(x.app.Commit())
			x.check(<-done)

			x.equal(x.column("SELECT sum(stamp) FROM staff"), fmt.Sprint(c.stamps))
			x.equal(x.column("SELECT count(*) FROM pg_trigger WHERE tgenabled <> 'O'"), "0")
			if written, err := Encrypt(t.Context(), x.owner, contestedBackfill); written != 0 || err != nil {
				t.Errorf("the backfill left %d rows: %v", written, err)
			}
		})
	}

	t.Run("KeepsNewerWrite", func(t *testing.T) {
		x := newContest(t, server.NewDatabase(t), "owner_newer", "", false)
		x.inApp("UPDATE staff SET pay = NULL, pay_enc = NULL, pay_idx1 = NULL WHERE id = 25")
		done := x.startBackfill(t.Context())
		x.check(x.app.Commit())
		x.check(<-done)
		x.equal(x.column("SELECT id FROM staff WHERE pay_enc IS NULL"), "25")
	})

	// The backfill comes to wait for the one row, and holds up nobody meanwhile.
	t.Run("WaitsForOneRow", func(t *testing.T) {
		x := newContest(t, server.NewDatabase(t), "owner_waits", "", true)
		x.inApp(lockRow)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		done := x.startBackfill(ctx)
		const waitsLong = "SELECT count(*) > 0 FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND query_start < now() - interval '500 ms'"
		for !sqltest.Value[bool](t, x.config.DB, waitsLong) {
			select {
			case err := <-done:
				t.Fatalf("the backfill did not wait: %v", err)
			case <-time.After(20 * time.Millisecond):
			}
		}
		x.exec("UPDATE staff SET stamp = 0 WHERE id <> 25")
		cancel()
		x.fails(<-done, context.Canceled, "")
	})

	t.Run("LockTimeout", func(t *testing.T) {
		x := newContest(t, server.NewDatabase(t), "owner_timeout", "", true)
		x.exec("ALTER ROLE owner_timeout SET lock_timeout = '300ms'")
		x.owner.DB = sqltest.Open(t, "env:TEST_ROLE_URL")
		x.inApp(lockRow)
		_, err := Encrypt(t.Context(), x.owner, contestedBackfill)
		if !sqltable.Locked(err) {
			t.Fatalf("got %v, want a lock timeout", err)
		}
		x.contains(err.Error(), "row 25")
	})
}
