package sqltable

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"slices"
)

func (t *Table) keyedInUTC() bool {
	return slices.ContainsFunc(t.Key, func(c Column) bool { return c.zoned })
}

// session holds one connection, to which the warnings of a statement belong. It changes the
// time zone only if the key demands it, since triggers may depend on that.
func (mysql) session(ctx context.Context, q Querier, t *Table, do func(Querier) error) error {
	if db, pooled := q.(*sql.DB); pooled {
		conn, err := db.Conn(ctx)
		if err != nil {
			return err
		}
		defer conn.Close()
		q = conn
	}
	if !t.keyedInUTC() {
		return do(q)
	}
	err := ExecAll(ctx, q, "SET time_zone = '+00:00'")
	if err == nil {
		err = do(q)
	}
	_, restoreErr := q.ExecContext(ctx, "SET time_zone = ?", t.timeZone)
	if conn, ok := q.(*sql.Conn); ok && restoreErr != nil {
		conn.Raw(func(any) error { return driver.ErrBadConn }) // keeps it out of the pool
	}
	return cmp.Or(err, restoreErr)
}

// mysqlBeyondPacket is the warning for a value that exceeds max_allowed_packet.
const mysqlBeyondPacket = 1301

// mysqlLosses are the warnings that a result is incomplete: a value was cut (1260, 1265), a
// character could not be converted (1300, 1366, 1977, 3854), or the query ended early (1931).
var mysqlLosses = []int{mysqlBeyondPacket, 1260, 1265, 1300, 1366, 1931, 1977, 3854}

func (mysql) checkResult(ctx context.Context, q Querier, query Query) error {
	return Each(ctx, q, func(rows *sql.Rows) error {
		var code int
		var message string
		if err := rows.Scan(new(string), &code, &message); err != nil {
			return err
		}
		if slices.Contains(mysqlLosses, code) && (code != mysqlBeyondPacket || !query.SeesWithheld) {
			return fmt.Errorf("the server did not return all that is stored: warning %d: %s", code, message)
		}
		return nil
	}, "SHOW WARNINGS")
}
