package sqlopen

import "github.com/jackc/pgx/v5/pgconn"

// readOnlyTransaction is the SQLSTATE of a write in a session that may only read.
const readOnlyTransaction = "25006"

// closeWhenReadOnly closes a connection on which a write is refused. After a failover, it leads to
// the former primary, and a pool would keep it for an hour, while a new one reaches the new primary.
func closeWhenReadOnly(c *pgconn.Config) {
	staysOpen := c.OnPgError
	c.OnPgError = func(conn *pgconn.PgConn, err *pgconn.PgError) bool {
		return err.Code != readOnlyTransaction && staysOpen(conn, err)
	}
}
