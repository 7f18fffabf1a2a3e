// Package sqlopen opens the databases that users name on the command line. It links the
// drivers, so only commands and tests import it. Its errors never contain a password.
package sqlopen

import (
	"context"
	"database/sql"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	_ "modernc.org/sqlite" // registers the driver

	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/sql/sqltable"
)

// Usage describes a flag whose value is passed to Open.
const Usage = "database `URL`: sqlite:FILE, postgres://USER@HOST/DATABASE, mysql://USER@HOST/DATABASE, or env:VARIABLE that holds one"

const (
	connectTimeout  = 10 * time.Second
	idleConnections = 8
)

func usage(format string, args ...any) error {
	return exit.With(exit.Usage, fmt.Errorf(format, args...))
}

// Open connects to an existing database; see Usage. A password is accepted only from the
// environment and from PostgreSQL's password and service files. SQLite transactions take
// the write lock at once unless they are read-only, and wait up to 10 s for it.
func Open(ctx context.Context, location string) (*sql.DB, error) {
	address, err := resolve(location)
	if err != nil {
		return nil, err
	}
	if strings.HasPrefix(address, "sqlite:") {
		return openSQLite(ctx, address)
	}
	var db *sql.DB
	if isMySQL(address) {
		db, err = openMySQL(ctx, address)
	} else {
		db, err = openPostgres(ctx, address)
	}
	if err == nil {
		db.SetMaxIdleConns(idleConnections)
	}
	return db, err
}

// OpenPool is Open for callers that need PostgreSQL's native interface.
func OpenPool(ctx context.Context, location string) (*pgxpool.Pool, error) {
	address, err := resolve(location)
	if err != nil {
		return nil, err
	}
	if !isPostgres(address) {
		return nil, usage("a PostgreSQL database is required: postgres://USER@HOST/DATABASE")
	}
	settings, err := postgresConfig(address)
	if err != nil {
		return nil, err
	}
	if _, err := probePostgres(ctx, settings.ConnConfig); err != nil {
		return nil, err
	}
	closeWhenReadOnly(&settings.ConnConfig.Config)
	return pgxpool.NewWithConfig(ctx, settings)
}

// Unavailable reports whether err means that the database was unreachable or busy.
func Unavailable(err error) bool { return sqltable.Transient(err) }

// IsLocation reports whether text has one of the schemes of Usage.
func IsLocation(text string) bool {
	scheme, _, ok := strings.Cut(strings.TrimSpace(text), ":")
	return ok && slices.Contains([]string{"sqlite", "postgres", "postgresql", "mysql", "mariadb", "env"}, scheme)
}

// Portable returns a location in a form for logs and other processes: it holds no
// password and does not depend on the working directory. env:VARIABLE stays as it is.
func Portable(location string) (string, error) {
	location = strings.TrimSpace(location)
	if _, err := resolve(location); err != nil {
		return "", err
	}
	if !strings.HasPrefix(location, "sqlite:") {
		return location, nil
	}
	path, err := sqlitePath(location)
	return "sqlite:" + path, err
}

// resolve returns the URL that a location stands for.
func resolve(location string) (string, error) {
	address := strings.TrimSpace(location)
	variable, indirect := strings.CutPrefix(address, "env:")
	if indirect {
		if strings.ContainsAny(variable, ":= ") {
			return "", usage("env: takes the name of a variable, not its value; omit the $")
		}
		if address = strings.TrimSpace(os.Getenv(variable)); address == "" {
			return "", usage("the environment variable %q is not set; it should hold a database URL", variable)
		}
	}
	switch {
	case strings.HasPrefix(address, "sqlite:"):
	case !isPostgres(address) && !isMySQL(address):
		return "", usage("a database URL must begin with sqlite:, postgres://, mysql:// or env:")
	case !indirect && hasPassword(address):
		return "", usage("the database URL contains a password, which other users can see in the process list; " +
			"use PGPASSWORD, ~/.pgpass or MYSQL_PWD, or put the URL in a variable and give env:VARIABLE (an @ after the host is written %%40)")
	}
	return address, nil
}

// hasPassword does not parse the URL, because an unescaped / ? or # in a password would
// make it pass for another part.
func hasPassword(address string) bool {
	_, rest, _ := strings.Cut(address, "://")
	if at := strings.LastIndexByte(rest, '@'); at >= 0 && strings.Contains(rest[:at], ":") {
		return true
	}
	for field := range strings.FieldsFuncSeq(rest, func(c rune) bool { return c == '?' || c == '&' }) {
		name, _, assigned := strings.Cut(field, "=")
		if name, _ = url.QueryUnescape(name); assigned && strings.Contains(strings.ToLower(name), "password") {
			return true
		}
	}
	return false
}

// ambiguous reports whether part of a password would be taken for the host or database.
func ambiguous(address string) bool {
	_, rest, _ := strings.Cut(address, "://")
	at := strings.LastIndexByte(rest, '@')
	return at >= 0 && strings.Contains(rest[:at], ":") && strings.ContainsAny(rest[:at], "/?#@")
}

func sqlitePath(address string) (string, error) {
	path := strings.TrimPrefix(strings.TrimPrefix(address, "sqlite:"), "//")
	if path == "" {
		return "", usage("sqlite: needs a file name, as in sqlite:app.db")
	}
	path, err := config.ExpandHome(path)
	if err != nil {
		return "", err
	}
	return filepath.Abs(path)
}

func openSQLite(ctx context.Context, address string) (*sql.DB, error) {
	path, err := sqlitePath(address)
	if err != nil {
		return nil, err
	}
	if _, err := os.Stat(path); err != nil {
		return nil, err
	}
	uri := url.URL{Scheme: "file", Path: "/" + strings.TrimPrefix(filepath.ToSlash(path), "/"),
		RawQuery: "mode=rw&_txlock=immediate&_pragma=busy_timeout(10000)"}
	db, err := sql.Open("sqlite", uri.String())
	if err != nil {
		return nil, err
	}
	// SQLite does not look at the file before the first query.
	if _, err := db.ExecContext(ctx, "SELECT count(*) FROM sqlite_master"); err != nil {
		db.Close()
		return nil, exit.With(exit.Input, fmt.Errorf("%s: %w", path, err))
	}
	return db, nil
}
