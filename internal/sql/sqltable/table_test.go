package sqltable_test

import (
	"database/sql"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/sql/sqltable"
	"github.com/tae/tae/internal/testing/sqltest"
)

// A keyCase is a column type with SQL literals in ascending order.
type keyCase struct {
	columnType string
	values     []string
}

var commonKeys = []keyCase{
	{"bigint", []string{"-9223372036854775807", "-1", "2", "10", "9223372036854775807"}},
	{"text", []string{`''`, `'"'`, `'''; --'`, `'10'`, `'2'`, `'a,b'`, `'é'`}},
	{"timestamp", []string{`'2024-01-01 00:00:00'`, `'2024-01-01 00:00:00.000001'`, `'2025-01-01T10:00:00'`}},
	{"double precision", []string{"-1e300", "0.1", "0.30000000000000004", "2"}},
}

func TestSQLite(t *testing.T) {
	db := sqltest.Open(t, sqltest.SQLite(t))
	testPaging(t, db, append(commonKeys, keyCase{"blob", []string{"1", "1.5", "'1'", "CAST(x'ff00' AS text)", "x''", "x'00'"}}))
	testDescribe(t, db)
	sqltest.Exec(t, db, `CREATE TABLE loose (k text COLLATE NOCASE); CREATE UNIQUE INDEX exact ON loose (k COLLATE BINARY);
		INSERT INTO loose VALUES ('a'), ('b'), ('B'), ('c'), (NULL)`)
	testLooseKey(t, db)
}

func describe(t *testing.T, db *sql.DB, name string, key ...string) *sqltable.Table {
	t.Helper()
	table, err := sqltable.Describe(t.Context(), db, name, key)
	if err != nil {
		t.Fatal(err)
	}
	return table
}

func readAll(t *testing.T, db *sql.DB, table *sqltable.Table, query sqltable.Query) (rows []sqltable.Row) {
	t.Helper()
	for page, err := range table.Pages(t.Context(), db, query) {
		if err != nil {
			t.Fatal(err)
		}
		rows = append(rows, page...)
	}
	return rows
}

func testPaging(t *testing.T, db *sql.DB, cases []keyCase) {
	for _, c := range cases {
		t.Run(c.columnType, func(t *testing.T) {
			name := `Odd"; $1 ?.` + c.columnType
			var values []string
			for i, v := range slices.Backward(c.values) {
				values = append(values, fmt.Sprintf("(1, %s, %d), (0, %[1]s, %[3]d)", v, 2*i+1, 2*i))
			}
			sqltest.Exec(t, db, fmt.Sprintf(`CREATE TABLE %s ("order" int, k %s, n int, PRIMARY KEY (k, "order"));
				INSERT INTO %[1]s VALUES %[3]s`,
				sqltable.Quote(name), c.columnType, strings.Join(values, ",")))
			table := describe(t, db, name)
			rows := readAll(t, db, table, sqltable.Query{Select: []string{"n"}, Limit: 1})
			if len(rows) != 2*len(c.values) || !table.Unique || !table.Indexed {
				t.Fatalf("%+v has rows %v", table, rows)
			}
			for i, row := range rows {
				key, err := table.ParseKey(row.Key.String())
				if err != nil {
					t.Fatal(err)
				}
				found := sqltest.Value[int](t, db, "SELECT n FROM "+table.From()+" WHERE "+table.CompareKey("=", 1), key...)
				if found != i || row.Values[0] != int64(i) {
					t.Errorf("row %d is %v, and its key finds row %d", i, row, found)
				}
			}
			part := readAll(t, db, table, sqltable.Query{Select: []string{"n"}, After: rows[0].Key, Through: rows[2].Key})
			if !reflect.DeepEqual(part, rows[1:3]) {
				t.Errorf("range = %v, want %v", part, rows[1:3])
			}
		})
	}
}

func testDescribe(t *testing.T, db *sql.DB) {
	sqltest.Exec(t, db, `CREATE TABLE plain (a int, b int UNIQUE); CREATE UNIQUE INDEX some_rows ON plain (a) WHERE a > 0;
		CREATE VIEW seen AS SELECT * FROM plain`)
	if a, b := describe(t, db, "PLAIN", "A"), describe(t, db, "plain", "b"); a.Unique || a.Indexed || !b.Unique || !b.Indexed {
		t.Errorf("by a: %+v; by b: %+v", a, b)
	}
	for _, c := range []struct{ table, key, want string }{
		{"plain; DROP TABLE plain", "a", "no such table"},
		{"a.b.c.d", "a", "no such table"},
		{"seen", "a", "view"},
		{"plain", "", "no primary key"},
		{"plain", "c", `it has "a", "b"`},
		{"plain", "a A", "twice"},
	} {
		if _, err := sqltable.Describe(t.Context(), db, c.table, strings.Fields(c.key)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// testLooseKey expects three distinct keys, of which the second occurs twice, and a NULL.
func testLooseKey(t *testing.T, db *sql.DB) {
	table := describe(t, db, "loose", "k")
	var duplicates []bool
	for _, row := range readAll(t, db, table, sqltable.Query{Limit: 2}) {
		duplicates = append(duplicates, row.Duplicate)
	}
	if !slices.Equal(duplicates, []bool{false, true, false}) {
		t.Errorf("duplicates across a page boundary = %v", duplicates)
	}
	if n, err := table.NullKeys(t.Context(), db, ""); n != 1 || err != nil {
		t.Errorf("NullKeys = %d, %v", n, err)
	}
}

func FuzzParseKey(f *testing.F) {
	f.Add(`42,"a,\"b"`)
	f.Add(`x00ff,-1.5e+00`)
	table := &sqltable.Table{Key: make([]sqltable.Column, 2)}
	f.Fuzz(func(t *testing.T, text string) {
		keys := []sqltable.Key{{text, append([]byte{}, text...)}}
		if key, err := table.ParseKey(text); err == nil {
			keys = append(keys, key)
		}
		for _, key := range keys {
			if again, err := table.ParseKey(key.String()); err != nil || !reflect.DeepEqual(again, key) {
				t.Fatalf("%#v came back as %#v, %v", key, again, err)
			}
		}
	})
}
