package sqlstore_test

import (
	"context"
	"database/sql"
	"encoding/base64"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/client/sqlstore"
	"github.com/tae/tae/internal/sql/sqltable"
	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/internal/testing/storetest"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// A fixture has a keyset in epoch 2 and, by plaintext, objects of epoch 1.
type fixture struct {
	db      *sql.DB
	keyset  *client.Keyset
	old     map[string][]byte
	dialect sqltable.Dialect
}

func newFixture(t *testing.T, url string) *fixture {
	cluster := taetest.NewCluster(t, 3, 2)
	f := &fixture{db: sqltest.Open(t, url), keyset: cluster.Client("app").Keyset("default"), old: map[string][]byte{}}
	for _, plain := range []string{"first", "second"} {
		f.old[plain] = must(f.keyset.Encrypt(t.Context(), []byte(plain), nil))
	}
	f.dialect = must(sqltable.Detect(t.Context(), f.db))
	cluster.Rotate("default")
	return f
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// table creates a table with the columns id and c, and a row for each cell, from id 1.
func (f *fixture) table(t *testing.T, name, columnType string, cells ...any) *sqlstore.Store {
	t.Helper()
	sqltest.Exec(t, f.db, fmt.Sprintf("CREATE TABLE %s (id integer PRIMARY KEY, c %s)", name, columnType))
	for i, cell := range cells {
		sqltest.Exec(t, f.db, "INSERT INTO "+name+" VALUES ($1, $2)", i+1, cell)
	}
	return must(sqlstore.New(t.Context(), f.db, sqlstore.Config{Table: name, Column: "c"}))
}

// rotate checks that the results, as "name: state: error", begin as wanted.
func (f *fixture) rotate(t *testing.T, s client.Store, o client.RotateOptions, want ...string) {
	t.Helper()
	var got []string
	for r, err := range f.keyset.Rotate(t.Context(), s, o) {
		got = append(got, fmt.Sprintf("%s: %s: %v", r.Name, r.State, errors.Join(err, r.Err)))
	}
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Fatalf("got %q\nwant %q", got, want)
	}
}

func (f *fixture) checkRotated(t *testing.T, object []byte, want string) {
	t.Helper()
	plain, err := f.keyset.Decrypt(t.Context(), object, nil)
	if h, _, _ := protocol.ParseHeader(object); err != nil || string(plain) != want || h.Epoch != 2 {
		t.Errorf("decrypted %q, %v; want %q in epoch 2", plain, err, want)
	}
}

// textForm rotates base64 between two texts, in which # stands for the epoch.
func (f *fixture) textForm(t *testing.T, columnType, before, after string) {
	t.Helper()
	cell := strings.ReplaceAll(before, "#", "1") + base64.StdEncoding.EncodeToString(f.old["first"]) + after
	table := "form_" + strings.Trim(columnType, "(0123456789)")
	f.rotate(t, f.table(t, table, columnType, cell), client.RotateOptions{}, "1: moved")
	text := strings.TrimRight(sqltest.Value[string](t, f.db, "SELECT c FROM "+table), " ")
	encoded, prefixed := strings.CutPrefix(text, strings.ReplaceAll(before, "#", "2"))
	encoded, suffixed := strings.CutSuffix(encoded, after)
	if !prefixed || !suffixed {
		t.Fatalf("%s became %s", cell, text)
	}
	f.checkRotated(t, must(base64.StdEncoding.DecodeString(encoded)), "first")
}

// interrupted runs an action between the read and the first write.
type interrupted struct {
	*sqlstore.Store
	action func()
}

func (s interrupted) ReplaceBatch(ctx context.Context, entries []client.Entry) []error {
	s.action()
	return s.Store.ReplaceBatch(ctx, entries)
}

// replace writes one cell to each row, and checks that the errors contain what is wanted.
func replace(t *testing.T, s client.BatchStore, cells []string, want ...string) {
	t.Helper()
	var entries []client.Entry
	err := s.Scan(t.Context(), "", func(e client.Entry) bool {
		e.Data = []byte(cells[len(entries)])
		entries = append(entries, e)
		return true
	})
	got := s.ReplaceBatch(t.Context(), entries)
	if err != nil || !slices.EqualFunc(got, want, func(err error, want string) bool { return strings.Contains(fmt.Sprint(err), want) }) {
		t.Fatalf("got %v, %v; want %q", got, err, want)
	}
}

func (f *fixture) testAnyDialect(t *testing.T) {
	t.Run("contract", func(t *testing.T) {
		storetest.Run(t, func(t *testing.T, items [][]byte) client.Store {
			var cells []any
			for _, item := range items {
				cells = append(cells, string(item))
			}
			return f.table(t, "contract", "text", cells...)
		})
	})
	t.Run("text forms", func(t *testing.T) {
		f.textForm(t, "text", "", "")
		f.textForm(t, "varchar(500)", "vault:v#:", "\r\n")
	})
	t.Run("bad cells", f.testBadCells)
	t.Run("bad keys", f.testBadKeys)
	t.Run("concurrent writes", f.testConcurrentWrites)
	t.Run("ranges", f.testRanges)
	t.Run("cursor", f.testCursor)
	t.Run("rejected row", func(t *testing.T) {
		s := f.table(t, "checked", "text, CONSTRAINT short CHECK (length(c) < 3)", "a", "b", "c")
		replace(t, s, []string{"A", "BBB", "C"}, "nil", "short", "nil")
	})
}

func (f *fixture) testBadCells(t *testing.T) {
	object := f.old["first"]
	s := f.table(t, "cells", f.dialect.BlobType(), nil, []byte("hello"), []byte{}, object[:40], make([]byte, 4<<20+1), object)
	f.rotate(t, s, client.RotateOptions{}, "1: not an object: NULL", "2: not an object", "3: not an object: empty",
		"4: failed", "5: not an object", "6: moved")
	f.checkRotated(t, sqltest.Value[[]byte](t, f.db, "SELECT c FROM cells WHERE id = 6"), "first")
	if _, err := sqlstore.New(t.Context(), f.db, sqlstore.Config{Table: "cells", Key: []string{"c"}, Column: "c"}); err == nil {
		t.Error("the rotated column was accepted as the key")
	}
}

func (f *fixture) testBadKeys(t *testing.T) {
	sqltest.Exec(t, f.db, `CREATE TABLE loose (a varchar(9), b int, "c""; --" `+f.dialect.BlobType()+")")
	sqltest.Exec(t, f.db, `INSERT INTO loose VALUES ('x', 1, $1), ('x', 1, $1), ('x', 2, $1), ('x', NULL, $1), (NULL, NULL, NULL)`, f.old["first"])
	var warning error
	s := must(sqlstore.New(t.Context(), f.db, sqlstore.Config{Table: "loose", Key: []string{"a", "b"}, Column: `c"; --`, Warn: func(err error) { warning = err }}))
	const duplicate = `"x",1: failed: the key is not unique`
	f.rotate(t, s, client.RotateOptions{}, duplicate, duplicate, `"x",2: moved`, "NULL: failed: the key is NULL in 1 ")
	if !strings.Contains(fmt.Sprint(warning), "no index") {
		t.Errorf("warning = %v", warning)
	}
}

func (f *fixture) testConcurrentWrites(t *testing.T) {
	s := f.table(t, "busy", f.dialect.BlobType(), slices.Repeat([]any{f.old["first"]}, 4)...)
	write := sync.OnceFunc(func() {
		must(0, sqltest.Try(f.db, "UPDATE busy SET c = $1 WHERE id = 1", f.old["second"]))
		must(0, sqltest.Try(f.db, "UPDATE busy SET c = NULL WHERE id = 2;\nDELETE FROM busy WHERE id = 3"))
	})
	f.rotate(t, interrupted{s, write}, client.RotateOptions{}, "1: moved", "2: not an object: NULL", "3: not an object: deleted", "4: moved")
	f.checkRotated(t, sqltest.Value[[]byte](t, f.db, "SELECT c FROM busy WHERE id = 1"), "second")
}

func (f *fixture) testRanges(t *testing.T) {
	bounds := must(f.table(t, "ranged", "text", make([]any, 5)...).Split(t.Context(), 2))
	sqltest.Exec(t, f.db, "INSERT INTO ranged (id) VALUES (-1), (10)")
	got, after := "", ""
	for _, through := range append(bounds, "") {
		s := must(sqlstore.New(t.Context(), f.db, sqlstore.Config{Table: "ranged", Column: "c", After: after, Through: through}))
		if err := s.List(t.Context(), "", func(name string) bool { got += name + " "; return true }); err != nil {
			t.Fatal(err)
		}
		got, after = got+"| ", through
	}
	if got != "-1 1 2 | 3 4 | 5 10 | " {
		t.Errorf("ranges = %s", got)
	}
}

func (f *fixture) testCursor(t *testing.T) {
	object, o := f.old["first"], client.RotateOptions{Cursor: filepath.Join(t.TempDir(), "cursor")}
	one, other := f.table(t, "one", f.dialect.BlobType(), object, object[:40]), f.table(t, "other", f.dialect.BlobType(), object)
	if one.StoreID() == "" {
		t.Error("the store has no ID")
	}
	f.rotate(t, one, o, "1: moved", "2: failed")
	f.rotate(t, one, o, "2: failed")
	f.rotate(t, other, o, "1: moved")
}

func TestSQLite(t *testing.T) {
	f := newFixture(t, sqltest.SQLite(t))
	f.db.SetMaxOpenConns(1) // the store must not hold a connection while it needs another
	f.testAnyDialect(t)
	t.Run("cells keep their type", func(t *testing.T) {
		object := f.old["first"]
		f.rotate(t, f.table(t, "untyped", "", object, string(object), 7), client.RotateOptions{}, "1: moved", "2: moved", "3: not an object")
		if got := sqltest.Value[string](t, f.db, "SELECT group_concat(typeof(c)) FROM untyped"); got != "blob,text,integer" {
			t.Errorf("types = %s", got)
		}
		f.checkRotated(t, sqltest.Value[[]byte](t, f.db, "SELECT c FROM untyped WHERE id = 2"), "first")
	})
	t.Run("comparison ignores the collation", func(t *testing.T) {
		s := f.table(t, "folded", "text COLLATE NOCASE", "a")
		replace(t, interrupted{s, func() { sqltest.Exec(t, f.db, "UPDATE folded SET c = 'A'") }}, []string{"b"}, "changed")
	})
	t.Run("truncating trigger", func(t *testing.T) {
		f.testTruncation(t, `CREATE TRIGGER cut AFTER UPDATE ON cut BEGIN UPDATE cut SET c = substr(c, 1, 2) WHERE id = new.id; END`)
	})
	t.Run("index keys", func(t *testing.T) {
		sqltest.Exec(t, f.db, "CREATE TABLE users (id PRIMARY KEY, c); CREATE TABLE tae_columns (id PRIMARY KEY, index_key)")
		var warnings []error
		for table, column := range map[string]string{"users": "c", "tae_columns": "index_key"} {
			must(sqlstore.New(t.Context(), f.db, sqlstore.Config{Table: table, Column: column, Warn: func(err error) { warnings = append(warnings, err) }}))
		}
		if len(warnings) != 1 || !strings.Contains(warnings[0].Error(), `"users" does not cover the index keys`) {
			t.Errorf("warnings = %v", warnings)
		}
	})
}

func (f *fixture) testTruncation(t *testing.T, trigger string) {
	s := f.table(t, "cut", "text", "a", "b")
	sqltest.Exec(t, f.db, trigger)
	replace(t, s, []string{"AAA", "B"}, "truncate", "nil")
	if got := sqltest.Value[string](t, f.db, "SELECT concat(a.c, b.c) FROM cut a, cut b WHERE a.id < b.id"); got != "aB" {
		t.Errorf("cells = %s", got)
	}
}
