//go:build integration

package cutoff_test

import (
	"bytes"
	"database/sql"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/client/rotate"
	"github.com/tae/tae/client/sqlstore"
	"github.com/tae/tae/internal/testing/cutoff"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/taetest"
)

func forwardDatabase(t *testing.T, l *cutoff.Line, server *sqltest.Postgres, url string) string {
	return strings.Replace(url, server.Addr, l.Forward(t, server.Addr), 1)
}

// connect makes no connection yet, so that the package under test meets the cuts in the handshake.
func connect(t *testing.T, url string) *sql.DB {
	db, err := sql.Open("pgx", url)
	must.Succeed(t, err)
	return db
}

func TestIntegrationCutConnectionsToDatabase(t *testing.T) {
	server, cluster := sqltest.StartPostgres(t), taetest.NewCluster(t, 3, 2)
	k := cluster.Client("app").Keyset("default")
	object, err := upload(t.Context(), k)
	must.Succeed(t, err)
	cluster.Rotate("default")
	direct := sqltest.Open(t, server.URL)
	sqltest.Exec(t, direct, "CREATE TABLE t (id integer PRIMARY KEY, c bytea)")
	sqltest.Exec(t, direct, "INSERT INTO t VALUES (1, $1), (2, $1)", object)

	t.Run("sqlstore", func(t *testing.T) {
		cutoff.Sweep{Most: testtier.Pick(t, 40, 0)}.Run(t, func(l *cutoff.Line, check func(error)) {
			db := connect(t, forwardDatabase(t, l, server, server.URL))
			defer db.Close()
			useStore(t, db, object, check)
		})
	})
	t.Run("rotate", func(t *testing.T) {
		cutoff.Sweep{Most: testtier.Pick(t, 20, 0)}.Run(t, func(l *cutoff.Line, check func(error)) {
			sqltest.Exec(t, direct, "UPDATE t SET c = $1", object)
			report, err := rotate.Run(t.Context(), k, rotate.Database(forwardDatabase(t, l, server, server.URL)), rotate.Options{Warn: check})
			if check(err); err == nil && report.Current != 2 {
				t.Errorf("the check has passed with %+v, want two objects", report)
			}
			if err := download(t.Context(), k, sqltest.Value[[]byte](t, direct, "SELECT c FROM t WHERE id = 1")); err != nil {
				t.Errorf("the object is damaged: %v", err)
			}
		})
	})
	t.Run("sqlstore in an outage", func(t *testing.T) {
		sqltest.Exec(t, direct, "UPDATE t SET c = $1", object)
		cutoff.Sweep{Lasting: true, Parallel: true, Most: testtier.Pick(t, 8, 0)}.Run(t, func(l *cutoff.Line, check func(error)) {
			db := connect(t, forwardDatabase(t, l, server, server.URL))
			defer db.Close()
			useStore(t, db, object, check)
		})
	})
}

// useStore calls every method of a store whose two rows have the object.
func useStore(t *testing.T, db *sql.DB, object []byte, check func(error)) {
	ctx := t.Context()
	s, err := sqlstore.New(ctx, db, sqlstore.Config{Table: "t", Column: "c", Timeout: 3 * time.Second, Warn: check})
	if check(err); err != nil {
		return
	}

	var entries []client.Entry
	err = s.Scan(ctx, "", func(e client.Entry) bool {
		if check(e.Err); e.Err == nil && !bytes.Equal(e.Data, object) {
			t.Errorf("row %s has %d of %d bytes", e.Name, len(e.Data), len(object))
		}
		entries = append(entries, e)
		return true
	})
	if check(err); err != nil {
		return
	}
	if len(entries) != 2 {
		t.Errorf("the scan has ended after %d of 2 rows", len(entries))
		return
	}

	for _, err := range s.ReplaceBatch(ctx, entries) {
		check(err)
	}
	check(s.Replace(ctx, "1", entries[0].Version, func(w io.Writer) error { _, err := w.Write(object); return err }))
	check(s.List(ctx, "", func(string) bool { return true }))
	_, _, err = s.Open(ctx, "1")
	check(err)
	_, err = s.Split(ctx, 1)
	check(err)
}
