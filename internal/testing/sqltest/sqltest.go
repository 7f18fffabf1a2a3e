// Package sqltest provides real databases to tests.
package sqltest

import (
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/tae/tae/internal/sql/sqlopen"
	"github.com/tae/tae/internal/testing/must"
)

// SQLite creates an empty database and returns its URL.
func SQLite(t testing.TB) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "test.db")
	must.Succeed(t, os.WriteFile(path, nil, 0o600))
	return "sqlite:" + path
}

// Open connects to a database until the test ends.
func Open(t testing.TB, url string) *sql.DB {
	t.Helper()
	db, err := sqlopen.Open(t.Context(), url)
	must.Succeed(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}

var numbered = regexp.MustCompile(`\$[1-9]`)

// Exec runs statements that must succeed. Parameters are written $1 to $9. For MySQL, the
// text is split at each semicolon that ends a line.
func Exec(t testing.TB, db *sql.DB, statements string, args ...any) {
	t.Helper()
	must.Succeed(t, Try(db, statements, args...))
}

// Try is Exec for statements that may fail, and for other goroutines than the test's.
func Try(db *sql.DB, statements string, args ...any) error {
	exec := func(statement string, args []any) error {
		if _, err := db.Exec(statement, args...); err != nil {
			return fmt.Errorf("%.200s: %w", statement, err)
		}
		return nil
	}
	if _, isMySQL := db.Driver().(*mysql.MySQLDriver); !isMySQL {
		return exec(statements, args)
	}
	for statement := range strings.SplitSeq(statements, ";\n") {
		var ordered []any
		if len(args) > 0 {
			statement = numbered.ReplaceAllStringFunc(statement, func(parameter string) string {
				ordered = append(ordered, args[parameter[1]-'1'])
				return "?"
			})
		}
		if err := exec(statement, ordered); err != nil {
			return err
		}
	}
	return nil
}

// Value returns the single value that a query selects.
func Value[T any](t testing.TB, db *sql.DB, query string, args ...any) (value T) {
	t.Helper()
	if err := db.QueryRowContext(t.Context(), query, args...).Scan(&value); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return value
}
