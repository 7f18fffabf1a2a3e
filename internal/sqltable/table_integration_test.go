//go:build integration

package sqltable_test

import (
	"testing"

	"github.com/tae/tae/internal/testing/sqltest"
)

func TestIntegrationPostgres(t *testing.T) {
	db := sqltest.Open(t, sqltest.StartPostgres(t).URL)
	sqltest.Exec(t, db, `CREATE TYPE size AS ENUM ('small', 'large'); CREATE DOMAIN ident AS int`)
	testPaging(t, db, append(commonKeys,
		keyCase{"uuid", []string{`'00000000-0000-0000-0000-00000000000a'`, `'F0000000-0000-0000-0000-000000000000'`}},
		keyCase{"bytea", []string{`''`, `'\x00'`, `'\xff'`}},
		keyCase{"char(5)", []string{`'aa'`, `'ab'`}},
		keyCase{"numeric(30,2)", []string{"9.5", "10", "1e25"}},
		keyCase{"timestamptz", []string{`'2024-01-01 12:00+09'`, `'2024-01-01 11:00Z'`, `'infinity'`}},
		keyCase{`text COLLATE "en-x-icu"`, []string{`'a'`, `'B'`, `'c'`}},
		keyCase{"size", []string{`'small'`, `'large'`}},
		keyCase{"ident", []string{"9", "10"}},
	))
	testDescribe(t, db)
	sqltest.Exec(t, db, `CREATE TABLE loose (k numeric UNIQUE); CREATE TABLE heir () INHERITS (loose);
		INSERT INTO loose VALUES (1), (2), (3), (NULL); INSERT INTO heir VALUES (2.0)`)
	testLooseKey(t, db)
	sqltest.Exec(t, db, `CREATE SCHEMA app; CREATE TABLE app."Users" (id int PRIMARY KEY)`)
	sqltest.Exec(t, db, `CREATE SCHEMA "v1."""; CREATE TABLE "v1.""".t (id int PRIMARY KEY)`)
	if got := describe(t, db, `"v1."""."t"`).Schema; got != `v1."` {
		t.Errorf("schema = %s", got)
	}
	for _, name := range []string{`app.Users`, `app."Users"`} {
		if got := describe(t, db, name).SQL; got != `"app"."Users"` {
			t.Errorf("%s is %s", name, got)
		}
	}
}
