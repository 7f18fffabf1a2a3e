//go:build integration

package sqltable_test

import (
	"database/sql"
	"net/url"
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
	checkWidening(t, db, columnType, letter, limit)
}

// checkWidening is checkWidth for the existing table widths. It returns the statement.
func checkWidening(t *testing.T, db *sql.DB, columnType, letter string, limit int64) string {
	t.Helper()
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
		return ""
	}
	full := strings.Repeat(letter, int(limit/width.Length([]byte(letter))))
	insert := "INSERT INTO widths VALUES ($1, $2)"
	sqltest.Exec(t, db, insert, 1, full)
	if sqltest.Try(db, insert, 2, full+letter) == nil {
		t.Fatalf("%s takes a cell beyond the limit", columnType)
	}
	widening := table.Widening(t.Context(), db, c, width.Length([]byte(full+letter)))
	if _, err := db.Exec(widening); err != nil {
		t.Fatalf("%s: %v", widening, err)
	}
	sqltest.Exec(t, db, insert, 2, full+letter)
	return widening
}

func TestIntegrationWidths(t *testing.T) {
	t.Run("PostgreSQL", func(t *testing.T) {
		server := sqltest.StartPostgres(t)
		db := sqltest.Open(t, server.URL)
		sqltest.Exec(t, db, "CREATE DOMAIN short AS varchar(40); CREATE DOMAIN card AS short")
		for columnType, limit := range map[string]int64{"varchar(255)": 255, "char(9)": 9, "card": 40, "varchar": 0, "text": 0, "bytea": 0, "jsonb": 0} {
			checkWidth(t, db, columnType, "é", limit)
		}
		for definition, want := range map[string]string{
			`CREATE TABLE widths (id int PRIMARY KEY, c varchar(40) COLLATE "C")`: `TYPE text COLLATE pg_catalog."C";`,
			`CREATE TABLE widths (id int PRIMARY KEY, c card)`:                    "drops the domain",
			`CREATE TABLE "a""ll" (id int PRIMARY KEY, c varchar(40)) PARTITION BY RANGE (id);
			CREATE TABLE widths PARTITION OF "a""ll" DEFAULT`: `"public"."a""ll"`,
			`CREATE TABLE base (id int); CREATE TABLE widths (c varchar(40), PRIMARY KEY (id)) INHERITS (base)`: `"public"."widths"`,
		} {
			sqltest.Exec(t, db, "DROP TABLE widths;\n"+definition)
			if got := checkWidening(t, db, definition, "é", 40); !strings.Contains(got, want) {
				t.Errorf("got %s, want %s in it", got, want)
			}
		}

		sqltest.Exec(t, db, "CREATE DATABASE legacy TEMPLATE template0 ENCODING 'SQL_ASCII' LC_COLLATE 'C' LC_CTYPE 'C'")
		legacy, err := url.Parse(server.URL)
		if err != nil {
			t.Fatal(err)
		}
		legacy.Path = "/legacy"
		checkWidth(t, sqltest.Open(t, legacy.String()), "varchar(40)", "é", 40)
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
		if strings.Contains(sqltest.Value[string](t, db, "SELECT version()"), "MariaDB") {
			checkWidth(t, db, "varchar(20) COMPRESSED", "a", 20)
			if got := sqltest.Value[string](t, db, kept); !strings.Contains(got, "COMPRESSED") {
				t.Errorf("got %q, want a compressed column", got)
			}
		}
	})
}
