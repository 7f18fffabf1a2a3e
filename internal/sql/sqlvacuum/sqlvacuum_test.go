package sqlvacuum

import (
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/sqltest"
)

func TestAdvice(t *testing.T) {
	db := sqltest.Open(t, sqltest.SQLite(t))
	sqltest.Exec(t, db, "CREATE TABLE staff (id integer PRIMARY KEY)")
	if got, want := Advice(t.Context(), db, "staff", nil), "does the database's file until VACUUM"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}

	db.Close()
	got := Advice(t.Context(), db, "staff", nil)
	if !strings.Contains(got, "SQLite's file") || !strings.Contains(got, "VACUUM FULL SCHEMA.TABLE, pg_statistic") {
		t.Errorf("without a database, got %q, want the advice for both dialects", got)
	}
}
