//go:build integration

package sqlstore_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/client/sqlstore"
	"github.com/tae/tae/internal/sql/sqltable"
	"github.com/tae/tae/internal/testing/sqltest"
)

func TestIntegrationPostgres(t *testing.T) {
	server := sqltest.StartPostgres(t)
	f := newFixture(t, server.URL)
	f.testAnyDialect(t)
	t.Run("column types", func(t *testing.T) {
		sqltest.Exec(t, f.db, "CREATE DOMAIN sealed AS varchar(400)")
		f.textForm(t, "sealed", "", "")
		f.textForm(t, "char(400)", "vault:v#:", "")
		f.textForm(t, "json", `{ "ssn":"`, `" }`)
		f.textForm(t, "jsonb", `{"n": 1.50, "ssn": "vault:v#:`, `"}`)
	})
	t.Run("partitioned by uuid", func(t *testing.T) {
		sqltest.Exec(t, f.db, `CREATE TABLE parted (id uuid PRIMARY KEY, c bytea) PARTITION BY RANGE (id); CREATE TABLE part PARTITION OF parted DEFAULT`)
		sqltest.Exec(t, f.db, `INSERT INTO parted VALUES (md5('')::uuid, $1)`, f.old["first"])
		s := must(sqlstore.New(t.Context(), f.db, sqlstore.Config{Table: "parted", Column: "c"}))
		f.rotate(t, s, client.RotateOptions{}, `"d41d8cd9-8f00-b204-e980-0998ecf8427e": moved`)
	})
	t.Run("narrow column", func(t *testing.T) {
		replace(t, f.table(t, "narrow", "varchar(2)", "a", "b", "c"), []string{"AAA", "B", "C  "}, "too narrow for 3 bytes", "nil", "truncate")
	})
	t.Run("truncating trigger", func(t *testing.T) {
		f.testTruncation(t, `CREATE FUNCTION cut() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN new.c = left(new.c, 2); RETURN new; END';
			CREATE TRIGGER cut BEFORE UPDATE ON cut FOR EACH ROW EXECUTE FUNCTION cut()`)
	})
	t.Run("lock order", f.testLockOrder)
	t.Run("restricted role", func(t *testing.T) { f.testRestrictedRole(t, server) })
	t.Run("hung server", func(t *testing.T) { f.testHungServer(t, server.Server, server.URL) })
	t.Run("restart", func(t *testing.T) { f.testRestart(t, server.Server) })
}

// An application that locks rows in the opposite order is neither aborted nor overwritten.
func (f *fixture) testLockOrder(t *testing.T) {
	s := f.table(t, "locked", f.dialect.BlobType(), f.old["first"], f.old["first"])
	tx := must(f.db.Begin())
	must(tx.Exec("UPDATE locked SET c = "+f.dialect.Param(1)+" WHERE id = 2", f.old["second"]))
	waits := "SELECT '', count(*) FROM pg_locks WHERE NOT granted"
	if f.dialect == sqltable.MySQL {
		waits = "SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'"
	}
	var application sync.WaitGroup
	application.Go(func() {
		for waiting := int64(0); waiting == 0; time.Sleep(time.Millisecond) {
			must(0, f.db.QueryRow(waits).Scan(new(string), &waiting))
		}
		must(tx.Exec("SELECT 1 FROM locked WHERE id = 1 FOR UPDATE"))
		if err := tx.Commit(); err != nil {
			t.Error(err)
		}
	})
	f.rotate(t, s, client.RotateOptions{}, "1: moved", "2: moved")
	application.Wait()
	f.checkRotated(t, sqltest.Value[[]byte](t, f.db, "SELECT c FROM locked WHERE id = 2"), "second")
}

func (f *fixture) testRestrictedRole(t *testing.T, server *sqltest.Postgres) {
	f.table(t, "guarded", "text", "a", "b")
	sqltest.Exec(t, f.db, "CREATE ROLE reader LOGIN PASSWORD 'test'; GRANT SELECT ON guarded TO reader")
	t.Setenv("PGPASSWORD", "test")
	db, config := sqltest.Open(t, strings.Replace(server.URL, "postgres@", "reader@", 1)), sqlstore.Config{Table: "guarded", Column: "c"}
	s, rows := must(sqlstore.New(t.Context(), db, config)), 0
	err := s.Scan(t.Context(), "", func(e client.Entry) bool {
		rows += len(s.ReplaceBatch(t.Context(), []client.Entry{e}))
		return true
	})
	if rows != 1 || !strings.Contains(fmt.Sprint(err), "permission denied") {
		t.Errorf("without UPDATE, the scan ended after %d rows with %v", rows, err)
	}
	sqltest.Exec(t, f.db, "ALTER TABLE guarded ENABLE ROW LEVEL SECURITY")
	if _, err := sqlstore.New(t.Context(), db, config); !strings.Contains(fmt.Sprint(err), "row-level security") {
		t.Errorf("with hidden rows: %v", err)
	}
}

func (f *fixture) testRestart(t *testing.T, server *sqltest.Server) {
	f.table(t, "restarted", "text", "a")
	warnings := 0
	s := must(sqlstore.New(t.Context(), f.db, sqlstore.Config{Table: "restarted", Column: "c", Warn: func(error) {
		warnings++
		server.Start(t)
	}}))
	server.Stop()
	replace(t, interrupted{s, server.Stop}, []string{"A"}, "nil")
	if got := sqltest.Value[string](t, f.db, "SELECT c FROM restarted"); got != "A" || warnings != 2 {
		t.Errorf("cell = %s after %d warnings", got, warnings)
	}
}

func TestIntegrationMySQL(t *testing.T) { sqltest.EachMySQL(t, testMySQL) }

func testMySQL(t *testing.T, server *sqltest.Server) {
	sqltest.Exec(t, sqltest.Open(t, server.URL), "SET GLOBAL sql_mode = 'ANSI_QUOTES,NO_BACKSLASH_ESCAPES'") // and not strict
	url := server.NewDatabase(t)
	f := newFixture(t, url)
	f.testAnyDialect(t)
	t.Run("column types", func(t *testing.T) {
		f.textForm(t, "json", `{"n": "😀", "ssn": "vault:v#:`, `"}`)
		for _, charset := range []string{"latin1", "utf16"} {
			replace(t, f.table(t, charset, "text CHARSET "+charset, "é", "b"), []string{"è", "ü"}, "nil", "nil")
		}
	})
	t.Run("silent truncation", func(t *testing.T) {
		replace(t, f.table(t, "narrow", "varchar(2)", "a", "b", "c"), []string{"AAA", "B", "C  "}, "truncate", "nil", "truncate")
		f.testTruncation(t, "CREATE TRIGGER cut BEFORE UPDATE ON cut FOR EACH ROW SET new.c = left(new.c, 2)")
	})
	t.Run("comparison ignores the collation", func(t *testing.T) {
		s := f.table(t, "folded", "text COLLATE utf8mb4_general_ci", "a", "a", "a")
		write := func() { sqltest.Exec(t, f.db, "UPDATE folded SET c = elt(id, 'A', 'a ', 'á')") }
		replace(t, interrupted{s, write}, []string{"b", "b", "b"}, "changed", "changed", "changed")
	})
	t.Run("lock order", f.testLockOrder)
	t.Run("hung server", func(t *testing.T) { f.testHungServer(t, server, url) })
	t.Run("restart", func(t *testing.T) { f.testRestart(t, server) })
}

// A valve discards what it is given once it is shut.
type valve struct {
	io.Writer
	shut *atomic.Bool
}

func (v valve) Write(b []byte) (int, error) {
	if v.shut.Load() {
		return len(b), nil
	}
	return v.Writer.Write(b)
}

// After one call has timed out, the others return its error instead of waiting themselves.
func (f *fixture) testHungServer(t *testing.T, server *sqltest.Server, url string) {
	relay, hung := must(net.Listen("tcp", "127.0.0.1:0")), new(atomic.Bool)
	defer relay.Close()
	go func() {
		for near, err := relay.Accept(); err == nil; near, err = relay.Accept() {
			if far, err := net.Dial("tcp", server.Addr); err == nil {
				go func() { io.Copy(near, far); near.Close() }()
				go func() { io.Copy(valve{far, hung}, near); far.Close() }()
			}
		}
	}()
	f.table(t, "hung", "text", "a", "b")
	db := sqltest.Open(t, strings.Replace(url, server.Addr, relay.Addr().String(), 1))
	s := must(sqlstore.New(t.Context(), db, sqlstore.Config{Table: "hung", Column: "c", Timeout: 2 * time.Second}))
	var errs []error
	err := s.Scan(t.Context(), "", func(e client.Entry) bool {
		hung.Store(true)
		for range 3 {
			errs = append(errs, s.ReplaceBatch(t.Context(), []client.Entry{e})...)
		}
		return true
	})
	if !errors.Is(err, sqltable.ErrTimeout) || len(errs) != 3 || errs[0] != err || errs[2] != err {
		t.Errorf("the scan ended with %v after %v", err, errs)
	}
}
