//go:build integration

package sqltable_test

import (
	"database/sql"
	"strings"
	"testing"

	"github.com/tae/tae/internal/sql/sqltable"
	"github.com/tae/tae/internal/testing/sqltest"
)

// checkWidth lets the server judge: a cell at the limit fits, a longer one does not, and after
// the widening it does.
func checkWidth(t *testing.T, db *sql.DB, columnType, letter string, limit int64) {
	t.Helper()
	sqltest.Exec(t, db, "DROP TABLE IF EXISTS widths;\nCREATE TABLE widths (id int PRIMARY KEY, c "+columnType+")")
	table, err := sqltable.Describe(t.Context(), db, "widths", nil)
	if err != nil {
		t.Fatal(err)
	}
	c := table.Columns[1]
	width, err := table.Width(t.Context(), db, c)
	if err != nil || width.Limit != limit {
		t.Fatalf("%s: got %+v and %v, want the limit %d", columnType, width, err, limit)
	}
	if limit == 0 {
		return
	}
	full := strings.Repeat(letter, int(limit/width.Length([]byte(letter))))
	insert := "INSERT INTO widths VALUES ($1, $2)"
	sqltest.Exec(t, db, insert, 1, full)
	if sqltest.Try(db, insert, 2, full+letter) == nil {
		t.Fatalf("%s takes a cell beyond the limit", columnType)
	}
	sqltest.Exec(t, db, table.Widening(t.Context(), db, c, width.Length([]byte(full+letter))))
	sqltest.Exec(t, db, insert, 2, full+letter)
}

func TestIntegrationWidths(t *testing.T) {
	t.Run("PostgreSQL", func(t *testing.T) {
		db := sqltest.Open(t, sqltest.StartPostgres(t).URL)
		sqltest.Exec(t, db, "CREATE DOMAIN short AS varchar(40); CREATE DOMAIN card AS short")
		for columnType, limit := range map[string]int64{"varchar(255)": 255, "char(9)": 9, "card": 40, "varchar": 0, "text": 0, "bytea": 0, "jsonb": 0} {
			checkWidth(t, db, columnType, "é", limit)
		}
	})
	sqltest.EachMySQL(t, func(t *testing.T, server *sqltest.Server) {
		db := sqltest.Open(t, server.NewDatabase(t))
		for columnType, limit := range map[string]int64{
			"varchar(255) CHARACTER SET utf8mb4": 255, "char(9)": 9, "varbinary(100)": 100, "tinyblob": 255, "varchar(5000)": 5000,
			"text CHARACTER SET utf8mb4": 65535, "tinytext CHARACTER SET latin1": 255, "tinytext CHARACTER SET utf16": 127,
		} {
			checkWidth(t, db, columnType, "é", limit)
		}
		checkWidth(t, db, "varchar(20) CHARACTER SET ascii COLLATE ascii_bin NOT NULL DEFAULT 'none' COMMENT 'card,' UNIQUE", "a", 20)
		const kept = `SELECT concat_ws(' ', column_type, collation_name, is_nullable, replace(column_default, '''', ''), column_comment)
			FROM information_schema.columns WHERE table_schema = database() AND table_name = 'widths' AND column_name = 'c'`
		if got, want := sqltest.Value[string](t, db, kept), "varchar(32) ascii_bin NO none card,"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
