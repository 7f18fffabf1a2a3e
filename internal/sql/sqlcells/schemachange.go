package sqlcells

import (
	"context"

	"github.com/tae/tae/internal/sql/sqltable"
)

const awaitedExclusiveLock = `SELECT EXISTS (
	SELECT FROM pg_locks l JOIN pg_database d ON d.oid = l.database AND d.datname = current_database()
	WHERE l.relation = to_regclass($1) AND l.mode = 'AccessExclusiveLock' AND NOT l.granted)`

// blocksSchemaChange reports whether a statement such as ALTER TABLE waits for the one that reads an Unordered
// table. The store's updates and all other queries then wait behind it, and the server sees no deadlock, since the
// reader and the writer are separate sessions. That happens in a restore, because pg_restore adds the keys last.
func (s *Store) blocksSchemaChange(ctx context.Context) bool {
	if !s.table.Unordered || s.table.Dialect != sqltable.Postgres {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, s.options.timeout())
	defer cancel()

	var waits bool
	err := s.db.QueryRowContext(ctx, awaitedExclusiveLock, s.table.SQL).Scan(&waits)
	return err == nil && waits // after an error, the caller still reports the lock that it has met
}
