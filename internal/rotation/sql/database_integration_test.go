//go:build integration

package sql

import (
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/sqltest"
)

func TestIntegrationPostgres(t *testing.T) {
	server := sqltest.StartPostgres(t)
	sqltest.Exec(t, sqltest.Open(t, server.URL), `ALTER ROLE ALL SET bytea_output = 'escape'; ALTER ROLE ALL SET extra_float_digits = -3`)
	const touch = `CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN new.touched = true; RETURN new; END';
		CREATE TRIGGER touch BEFORE UPDATE ON users FOR EACH ROW EXECUTE FUNCTION touch();`

	t.Run("types", func(t *testing.T) {
		f := newFixture(t, server.StartPgBouncer(t, server.NewDatabase(t)))
		f.exec(`CREATE TYPE pair AS (n real, s text); CREATE DOMAIN blobs AS bytea[];
			CREATE TABLE users (id real PRIMARY KEY, touched bool, b bytea, j jsonb, ts varchar(500)[], bs blobs, js jsonb[], p pair, x xml);` + touch + `
			INSERT INTO users VALUES (123456.5, false, '\xHEX', '{"k": "BASE64"}', '{"a b",BASE64,NULL,BASE64}', '[0:1][2:3]={{"\\xHEX",NULL},{"","\\x00ff"}}',
				ARRAY['{"k": "BASE64"}'::jsonb], (123456.5, 'BASE64'), '<a>BASE64</a>')`)
		f.pass(Source{}, rotating, counts{8, 0, 0, 0}, `will not fire trigger "touch"`)
		f.pass(Source{}, checking, counts{0, 8, 0, 0})
		f.expect(`SELECT concat_ws('|', touched, (p).n = id, ts[1], array_dims(bs), bs[0][3] IS NULL, bs[1][2] = '', bs[1][3] = '\x00ff') FROM users`, "f|t|a b|[0:1][2:3]|t|t|t")
		for _, cell := range []string{"bs[0][2]", "decode(ts[4], 'base64')", "decode(js[1]->>'k', 'base64')", "decode((p).s, 'base64')"} {
			if plain, err := f.keyset.Decrypt(t.Context(), sqltest.Value[[]byte](t, f.db, "SELECT "+cell+" FROM users"), nil); string(plain) != "secret" {
				t.Errorf("%s: %q, %v", cell, plain, err)
			}
		}
	})

	t.Run("relations", func(t *testing.T) {
		f := newFixture(t, server.NewDatabase(t))
		f.exec(`CREATE SCHEMA "A.b"; CREATE TABLE "A.b".keyless (a text, b text); INSERT INTO "A.b".keyless SELECT 'BASE64', 'BASE64' FROM generate_series(1, 1100);
			CREATE TABLE keyed (id int PRIMARY KEY, c text) PARTITION BY LIST (id); CREATE TABLE keyed1 PARTITION OF keyed DEFAULT;
			CREATE TABLE events (id int, c text) PARTITION BY LIST (id);
			CREATE TABLE events1 PARTITION OF events FOR VALUES IN (1); CREATE TABLE events2 PARTITION OF events DEFAULT;
			INSERT INTO keyed VALUES (1, 'BASE64'); INSERT INTO events VALUES (1, 'BASE64'), (2, 'BASE64');
			CREATE TABLE parent (id int PRIMARY KEY, c text); CREATE TABLE child (more text) INHERITS (parent); CREATE TABLE nothing ();
			INSERT INTO parent VALUES (1, 'BASE64'); INSERT INTO child VALUES (1, 'BASE64', 'BASE64');
			CREATE MATERIALIZED VIEW cached AS TABLE keyed; CREATE MATERIALIZED VIEW unfilled AS TABLE keyed WITH NO DATA;
			CREATE FOREIGN DATA WRAPPER w; CREATE SERVER s FOREIGN DATA WRAPPER w; CREATE FOREIGN TABLE remote (c text) SERVER s;
			SELECT lo_from_bytea(7, '\xHEX'), lo_from_bytea(8, 'plain')`)
		f.pass(Source{}, rotating, counts{2206, 0, 2, 1}, "materialized view; refresh", "pg_largeobject.data[7] failed", "public.remote foreign table")
		f.pass(Source{}, checking, counts{2, 2206, 0, 1})
		f.exec("REFRESH MATERIALIZED VIEW cached; SELECT lo_unlink(7)")
		f.pass(Source{Exclude: []string{"A.b.*", "events.c", "public.remote"}}, checking, counts{0, 5, 0, 0})
	})

	t.Run("key operators outside the search path", func(t *testing.T) {
		f := newFixture(t, server.NewDatabase(t))
		f.exec(`CREATE SCHEMA ext; CREATE EXTENSION citext SCHEMA ext; CREATE EXTENSION ltree SCHEMA ext; CREATE DOMAIN email AS ext.citext;
			CREATE TABLE users (id email PRIMARY KEY, a text, b text); CREATE TABLE tree (id ext.ltree PRIMARY KEY, c text);
			INSERT INTO users SELECT substr('uU', 1 + i % 2, 1) || i, 'BASE64', 'BASE64' FROM generate_series(1, 200) i;
			INSERT INTO tree VALUES ('a.b', 'BASE64')`)
		f.pass(Source{Table: "users", Columns: []string{"a"}}, rotating, counts{200, 0, 0, 0})
		f.pass(Source{}, rotating, counts{201, 200, 0, 0})
	})

	t.Run("foreign keys", func(t *testing.T) { testForeignKeys(newFixture(t, server.NewDatabase(t))) })

	t.Run("privileges", func(t *testing.T) {
		f := newFixture(t, server.NewDatabase(t))
		f.exec(`CREATE ROLE rotator LOGIN PASSWORD 'test';
			CREATE TABLE users (id int PRIMARY KEY, c text, hidden text, touched bool); INSERT INTO users VALUES (1, 'BASE64');` + touch + `
			CREATE SCHEMA closed; CREATE TABLE closed.t AS TABLE users; CREATE TABLE guarded AS TABLE users; CREATE TABLE readonly AS TABLE users;
			ALTER TABLE guarded ENABLE ROW LEVEL SECURITY; SELECT lo_from_bytea(7, 'plain');
			GRANT SELECT (id, c), UPDATE (c) ON users TO rotator; GRANT SELECT ON guarded, readonly TO rotator`)
		t.Setenv("PGPASSWORD", "test")
		f.url = strings.Replace(f.url, "postgres@", "rotator@", 1)
		f.pass(Source{}, checking, counts{2, 0, 0, 4}, "closed.t permission", "users.hidden permission", "guarded row-level", "pg_largeobject permission")
		f.pass(Source{}, rotating, counts{1, 0, 1, 4}, `will fire trigger "touch", which may change other cells; to suppress`)
		f.exec("GRANT SET ON PARAMETER session_replication_role TO rotator; INSERT INTO users VALUES (2, 'BASE64', '', false)")
		f.pass(Source{Table: "users", Columns: []string{"c"}}, rotating, counts{1, 1, 0, 0})
		f.expect("SELECT touched FROM users WHERE id = 2", "false")
	})
}

func TestIntegrationMySQL(t *testing.T) {
	f := newFixture(t, sqltest.StartMySQL(t).NewDatabase(t))
	f.exec(`CREATE TABLE users (name varchar(9), id binary(2), b blob, j json, changed datetime ON UPDATE current_timestamp, PRIMARY KEY (name, id));
		INSERT INTO users VALUES ('a', x'ff00', x'HEX', '{"k": "BASE64"}', '2020-01-01'), ('B', x'fe00', x'HEX', '{}', '2020-01-01');
		CREATE TRIGGER audit AFTER UPDATE ON users FOR EACH ROW SET @seen = 1;
		CREATE TABLE keyless AS SELECT 'BASE64' AS c;
		CREATE TABLE legacy (id int PRIMARY KEY, c text) ENGINE MyISAM;
		INSERT INTO legacy VALUES (1, 'BASE64');
		CREATE VIEW seen AS SELECT * FROM users`)
	f.pass(Source{}, rotating, counts{3, 0, 2, 0}, `will fire trigger "audit"`, "no usable unique key", "no transactions")
	f.pass(Source{}, checking, counts{2, 3, 0, 0})
	f.expect("SELECT max(changed) FROM users", "2020-01-01 00:00:00")

	f.exec(`DROP TABLE keyless, legacy;
		CREATE USER rotator IDENTIFIED BY 'test';
		GRANT SELECT (name, id, b) ON users TO rotator`)
	restricted := f
	restricted.url = "env:RESTRICTED"
	t.Setenv("RESTRICTED", strings.Replace(f.url, "root@", "rotator:test@", 1))
	restricted.pass(Source{}, checking, counts{0, 2, 0, 1}, "cannot see")
	f.exec(`GRANT UPDATE (b) ON users TO rotator;
		UPDATE users SET b = x'HEX'`)
	restricted.pass(Source{Table: "users", Columns: []string{"b"}}, rotating, counts{2, 0, 0, 0}, "any ON UPDATE column")
	f.exec(`GRANT SELECT, UPDATE ON * TO rotator;
		UPDATE users SET b = x'HEX'`)
	restricted.pass(Source{}, rotating, counts{2, 1, 0, 0}, "will fire")

	if strings.Contains(sqltest.Value[string](t, f.db, "SELECT version()"), "MariaDB") {
		f.exec(`CREATE TABLE versioned (id int PRIMARY KEY, c text) WITH SYSTEM VERSIONING;
			INSERT INTO versioned VALUES (1, 'BASE64')`)
		f.pass(Source{Exclude: []string{"users"}}, rotating, counts{1, 1, 1, 0}, "DELETE HISTORY")
	}
	testForeignKeys(f)
}

func testForeignKeys(f fixture) {
	source := f.addReferences("CASCADE", "SET NULL")
	f.pass(source, rotating, counts{0, 0, 1, 0}, `"child1" would erase`)
	f.expect("SELECT count(c) FROM child1", "1")
	f.exec("DROP TABLE child1")
	f.pass(source, rotating, counts{1, 0, 0, 0}, `cascade to table "child0"`)
}
