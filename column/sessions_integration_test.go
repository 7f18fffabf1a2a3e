//go:build integration

package column

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/tae/tae/column/internal/sqlschema"
	"github.com/tae/tae/internal/sql/sqltable"
	"github.com/tae/tae/internal/testing/sqltest"
)

// A readOnlyConnector behaves like lib/pq on a standby, where only a read-only transaction can begin.
type readOnlyConnector struct{ driver.Connector }

func (c readOnlyConnector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return readOnlyConn{conn.(*stdlib.Conn)}, nil
}

type readOnlyConn struct{ *stdlib.Conn }

func (c readOnlyConn) BeginTx(ctx context.Context, options driver.TxOptions) (driver.Tx, error) {
	if !options.ReadOnly {
		return nil, errors.New("cannot set transaction read-write mode during recovery")
	}
	return c.Conn.BeginTx(ctx, options)
}

func (x *fixture) openReadOnly() *sql.DB {
	config, err := pgx.ParseConfig(x.url + "&default_transaction_read_only=on")
	x.check(err)
	db := sql.OpenDB(readOnlyConnector{stdlib.GetConnector(*config)})
	x.Cleanup(func() { db.Close() })
	return db
}

func TestIntegrationSessions(t *testing.T) {
	server := sqltest.StartPostgres(t)

	// While note migrates, every call needs a transaction.
	migrating := func(t *testing.T) *fixture {
		x := newFixture(t, server.NewDatabase(t))
		x.fill(3)
		x.encrypt("pay", Int, POPE)
		x.check(errorOf(Encrypt(t.Context(), x.config, Migration{Column: "note", Type: Text})))
		x.config.Migrating = []string{"note"}
		return x
	}
	t.Run("ReadsAreReadOnly", func(t *testing.T) {
		x := migrating(t)
		x.config.DB = x.openReadOnly()
		x.equal(x.selected(x.open(), "pay", Query{OrderBy: "id"}), "10 20 30")
		x.equal(x.streamed(x.open(), "pay", Query{}), "10 20 30")
	})
	t.Run("SearchOfPOPEWrites", func(t *testing.T) {
		x := migrating(t)
		query := Query{Where: []Condition{{"pay", Gt, 10}}, OrderBy: "id"}
		x.equal(x.selected(x.open(), "pay", query), "20 30")
		x.equal(x.streamed(x.open(), "pay", query), "20 30")
	})

	t.Run("LockTimeoutBehindPgBouncer", func(t *testing.T) {
		x := newFixture(t, server.NewDatabase(t))
		x.fill(3)
		direct := x.config.DB
		pooled := server.StartPgBouncer(t, x.url) // whose session is open from now on
		x.config.DB = sqltest.Open(t, pooled+"&lock_timeout=300ms")
		m := Migration{Column: "pay", Type: Int, Index: Equal, Guard: true}
		x.check(errorOf(Encrypt(t.Context(), x.config, m)))

		// It also holds for the locks that follow the table's.
		table, err := sqltable.Describe(t.Context(), direct, "staff", nil)
		x.check(err)
		var timeout string
		x.check(sqlschema.Exclusive(t.Context(), x.config.DB, table, func(tx *sql.Tx) error {
			return tx.QueryRow("SHOW lock_timeout").Scan(&timeout)
		}))
		x.same("the lock_timeout", timeout, "300ms")

		report, err := direct.Begin()
		x.check(err)
		defer report.Rollback()
		x.check(errorOf(report.Exec("SELECT count(*) FROM staff")))
		m.DropPlaintext = true
		if _, err := Encrypt(t.Context(), x.config, m); !sqltable.Locked(err) || !strings.Contains(err.Error(), "lock timeout") {
			t.Errorf("got %v, want a lock timeout", err)
		}
	})
}
