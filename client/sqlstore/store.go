// Package sqlstore lets client.Keyset.Rotate work on a column of a PostgreSQL, MySQL, MariaDB
// or SQLite table while applications use it. The caller opens the database with a driver of
// its choice; the package is tested with pgx, go-sql-driver/mysql and modernc.org/sqlite.
//
// A row's name is its key: integers in decimal, bytes as x00ff, and all else quoted as in
// Go, joined by commas. An example is 42,"eu".
package sqlstore

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"log"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/sql/sqlcells"
	"github.com/tae/tae/internal/sql/sqltable"
)

// Config selects a column. Names are looked up in the catalog and never run as SQL.
type Config struct {
	Table  string   // TABLE or SCHEMA.TABLE
	Key    []string // the columns that identify a row; empty for the primary key
	Column string   // holds the objects, as bytes, text or JSON
	// After and Through limit the store to the rows after the first name, up to and
	// including the second; see Split. Empty means no limit.
	After, Through string
	// Warn, if set, is told of a missing index, of outages that are being waited out, of
	// triggers that updates fire, and of index keys that the store does not cover. It must be
	// safe for concurrent use.
	Warn func(error)
	// Timeout limits each statement, and the retries after a lost connection. Zero means a minute.
	Timeout time.Duration
}

// A Store is one column of a table. It is safe for concurrent use. Cells may have up to 64 MiB.
// Those over 4 MiB are rotated one at a time, in several times their size of memory.
type Store struct{ cells *sqlcells.Store }

var (
	_ client.BatchStore      = (*Store)(nil)
	_ client.ConcurrentStore = (*Store)(nil)
	_ client.IdentifiedStore = (*Store)(nil)
)

// New checks the configuration against the database, which the caller keeps open while the
// store is in use. It refuses views and tables under row-level security, because rows
// that they hide would be lost with their epoch.
//
// The index keys of package column depend on an epoch too, and need a Store of their own. If
// the table's schema has any, New warns of them, through package log if Config.Warn is nil.
func New(ctx context.Context, db *sql.DB, c Config) (_ *Store, err error) {
	defer ctxio.ApplyNoEOF(&err)
	c.Warn = ctxio.WarnNoEOF(c.Warn)
	cells, err := sqlcells.Column(ctx, db, c.Table, c.Key, c.Column, sqlcells.Options{After: c.After, Through: c.Through, Timeout: c.Timeout, Warn: c.Warn})
	if err != nil {
		return nil, err
	}
	switch keys, err := cells.IndexKeys(ctx); {
	case sqltable.Transient(err):
		return nil, err
	case keys != nil || err != nil:
		if c.Warn == nil {
			c.Warn = func(err error) { log.Print("sqlstore: ", err) }
		}
		c.Warn(fmt.Errorf("the store of table %s does not cover the index keys beside it; also rotate column %s of table %s, "+
			"or encrypted columns cannot be queried once their epoch is destroyed", cells.Table().SQL, sqltable.CatalogKey, sqltable.CatalogTable))
	}
	return &Store{cells}, nil
}

// StoreID implements client.IdentifiedStore.
func (s *Store) StoreID() string { return s.cells.StoreID() }

// Concurrency implements client.ConcurrentStore. A rotation uses one more connection than
// that, so allow five idle ones for a server (sql.DB.SetMaxIdleConns).
func (s *Store) Concurrency() int { return s.cells.Concurrency() }

// Scan implements client.BatchStore. A NULL cell is skipped. Rows whose key is NULL or not
// unique come with an error. Scan ends early if ReplaceBatch finds the table unwritable.
func (s *Store) Scan(ctx context.Context, after string, yield func(client.Entry) bool) error {
	return ctxio.NoEOF(s.cells.Scan(ctx, after, func(e client.Entry) bool {
		e.Err = ctxio.NoEOF(e.Err)
		return yield(e)
	}))
}

// List implements client.Store.
func (s *Store) List(ctx context.Context, after string, yield func(string) bool) error {
	return ctxio.NoEOF(s.cells.List(ctx, after, yield))
}

// Open implements client.Store. The error for a missing row is fs.ErrNotExist.
func (s *Store) Open(ctx context.Context, name string) (io.ReadCloser, string, error) {
	r, version, err := s.cells.Open(ctx, name)
	return r, version, ctxio.NoEOF(err)
}

// Replace implements client.Store.
func (s *Store) Replace(ctx context.Context, name, version string, write func(io.Writer) error) error {
	return ctxio.NoEOF(s.cells.Replace(ctx, name, version, write))
}

// ReplaceBatch implements client.BatchStore, in transactions of up to 128 rows. A row that
// the database rejects fails alone. client.ErrChanged is also the result for a deleted
// row, and for one whose commit succeeded just as the connection was lost.
func (s *Store) ReplaceBatch(ctx context.Context, entries []client.Entry) []error {
	errs := s.cells.ReplaceBatch(ctx, entries)
	for i := range errs {
		errs[i] = ctxio.NoEOF(errs[i])
	}
	return errs
}

// Split returns the name of every nth row. As Config.After and Config.Through, with "" at
// both ends, the names divide all present and future rows into disjoint ranges.
func (s *Store) Split(ctx context.Context, n int) (names []string, err error) {
	if n < 1 {
		return nil, fmt.Errorf("sqlstore: a range needs at least one row, not %d", n)
	}
	names, err = s.cells.Split(ctx, n)
	return names, ctxio.NoEOF(err)
}
