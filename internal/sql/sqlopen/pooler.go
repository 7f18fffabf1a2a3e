package sqlopen

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/sql/sqltable"
)

// connectWithout connects, and removes from c those of the optional parameters that PgBouncer refuses.
func connectWithout(ctx context.Context, c *pgx.ConnConfig, optional []string) (conn *pgx.Conn, refused bool, err error) {
	for {
		conn, err = pgx.ConnectConfig(ctx, c)
		name := refusedParameter(err)
		if _, sent := c.RuntimeParams[name]; !sent || !slices.Contains(optional, name) {
			return conn, refused, err
		}
		delete(c.RuntimeParams, name)
		refused = true
	}
}

// refusedParameter returns the startup parameter that an error of PgBouncer names, or "".
func refusedParameter(err error) string {
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return ""
	}
	_, name, _ := strings.Cut(refusal.Message, "unsupported startup parameter: ")
	return name
}

// openWithLockTimeout returns a database that sets lock_timeout in each transaction, and for no longer.
func openWithLockTimeout(ctx context.Context, c *pgx.ConnConfig, timeout string) (*sql.DB, error) {
	// Unlike set_config, SET takes no snapshot, so the transaction can still choose its isolation level.
	db := sql.OpenDB(timeoutConnector{stdlib.GetConnector(*c), "SET LOCAL lock_timeout = " + sqltable.Quote(timeout)})

	ctx, cancel := context.WithTimeout(ctx, c.ConnectTimeout)
	defer cancel()
	if err := sqltable.Transact(ctx, db, func(*sql.Tx) error { return nil }); err != nil { // the server judges the value
		db.Close()
		return nil, exit.With(exit.Input, err)
	}
	return db, nil
}

type timeoutConnector struct {
	driver.Connector
	set string
}

func (c timeoutConnector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return timeoutConn{conn.(*stdlib.Conn), c.set}, nil
}

type timeoutConn struct {
	*stdlib.Conn
	set string
}

func (c timeoutConn) BeginTx(ctx context.Context, options driver.TxOptions) (driver.Tx, error) {
	tx, err := c.Conn.BeginTx(ctx, options)
	if err != nil {
		return nil, err
	}
	if _, err := c.ExecContext(ctx, c.set, nil); err != nil {
		_ = tx.Rollback() // if this fails, pgx closes the connection
		return nil, fmt.Errorf("setting the URL's lock_timeout: %w", err)
	}
	return tx, nil
}
