// Package sqltest provides real databases to tests.
package sqltest

import (
	"database/sql"
	"os"
	"path/filepath"
	"testing"

	"github.com/tae/tae/internal/sqlopen"
)

// SQLite creates an empty database and returns its URL.
func SQLite(t testing.TB) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "test.db")
	check(t, os.WriteFile(path, nil, 0o600))
	return "sqlite:" + path
}

// Open connects to a database until the test ends.
func Open(t testing.TB, url string) *sql.DB {
	t.Helper()
	db, err := sqlopen.Open(t.Context(), url)
	check(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}

// Exec runs a statement that must succeed. Both databases accept $1, $2 as parameters.
func Exec(t testing.TB, db *sql.DB, statement string, args ...any) {
	t.Helper()
	if _, err := db.ExecContext(t.Context(), statement, args...); err != nil {
		t.Fatalf("%s: %v", statement, err)
	}
}

// Value returns the single value that a query selects.
func Value[T any](t testing.TB, db *sql.DB, query string, args ...any) (value T) {
	t.Helper()
	if err := db.QueryRowContext(t.Context(), query, args...).Scan(&value); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return value
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
