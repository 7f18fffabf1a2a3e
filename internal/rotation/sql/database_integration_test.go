//go:build integration

package sql

import (
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/rotation"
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

	t.Run("copies", func(t *testing.T) { newFixture(t, server.NewDatabase(t)).testPostgresCopies() })
	t.Run("audit log", func(t *testing.T) { newFixture(t, server.NewDatabase(t)).testAuditLog() })
	t.Run("large cells", func(t *testing.T) {
		newFixture(t, server.NewDatabase(t)).testLargeCells("(id int, b bytea, c text)", 5<<20)
	})
	t.Run("chunks", func(t *testing.T) { newFixture(t, server.NewDatabase(t)).testChunkKeys("bytea", `'\x%x'`) })
	t.Run("open transactions", func(t *testing.T) {
		f := newFixture(t, server.NewDatabase(t))
		f.url = server.StartPgBouncer(t, f.url)
		f.testOpenTransaction("public.cards (locked by process ")
		f.testPostgresLocks()
	})
	t.Run("standby", testPostgresStandby)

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

		tx := must(f.db.Begin()) // of another role
		defer tx.Rollback()
		must(tx.Exec("INSERT INTO users VALUES (3)"))
		waitAtMost(t, 0)
		f.pass(Source{Table: "users", Columns: []string{"c"}}, checking, counts{0, 2, 0, 1}, reasonOpen)
	})
}

func testForeignKeys(f fixture) {
	source := f.addReferences("CASCADE", "SET NULL")
	f.pass(source, rotating, counts{0, 0, 1, 0}, `"child1" would erase`)
	f.expect("SELECT count(c) FROM child1", "1")
	f.exec("DROP TABLE child1")
	f.pass(source, rotating, counts{1, 0, 0, 0}, `cascade to table "child0"`)
}

func (f fixture) testPostgresCopies() {
	f.exec(`CREATE EXTENSION moddatetime; CREATE SCHEMA audit;
		CREATE TABLE cards (id int PRIMARY KEY, v text, twin text, apart text, changed timestamp);
		CREATE TABLE audit.log (was jsonb, n int) PARTITION BY LIST (n); CREATE TABLE audit.rest PARTITION OF audit.log DEFAULT;
		CREATE TABLE cards_history (LIKE cards); CREATE TABLE ruled (v text); CREATE TABLE owners (v text, seen bool);
		INSERT INTO cards VALUES (1, 'BASE64', 'BASE64', 'BASE64'); INSERT INTO audit.log VALUES ('{"v": "BASE64"}');
		INSERT INTO cards_history VALUES (1, 'BASE64'); INSERT INTO ruled VALUES ('BASE64'); INSERT INTO owners VALUES ('BASE64');
		CREATE FUNCTION note(j jsonb) RETURNS void LANGUAGE sql BEGIN ATOMIC INSERT INTO audit.log (was) VALUES (j); END;
		CREATE FUNCTION log() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM note(to_jsonb(old)); new.twin := new.v; RETURN new; END$$;
		CREATE FUNCTION history() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN
			EXECUTE format('INSERT INTO %I SELECT $1.*', tg_table_name || '_history') USING new; RETURN NULL; END$$;
		CREATE FUNCTION seen() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN UPDATE owners SET seen = true; RETURN new; END$$;
		CREATE TRIGGER log BEFORE UPDATE ON cards FOR EACH ROW EXECUTE FUNCTION log();
		CREATE TRIGGER history AFTER UPDATE ON cards FOR EACH ROW EXECUTE FUNCTION history();
		CREATE TRIGGER seen AFTER UPDATE ON cards FOR EACH ROW EXECUTE FUNCTION seen();
		CREATE TRIGGER touch BEFORE UPDATE ON cards FOR EACH ROW EXECUTE FUNCTION moddatetime(changed);
		CREATE RULE copy AS ON UPDATE TO cards DO ALSO UPDATE ruled SET v = new.v;
		CREATE ROLE narrow LOGIN PASSWORD 'test'; GRANT SELECT, UPDATE ON cards TO narrow; GRANT SET ON PARAMETER session_replication_role TO narrow`)
	f.Setenv("PGPASSWORD", "test")
	narrow := f
	narrow.url = strings.Replace(f.url, "postgres@", "narrow@", 1)
	narrow.pass(cards, rotating, counts{0, 0, 1, 0}, "the role may not read", "pass --fire-triggers")

	f.pass(cards, rotating, counts{5, 0, 0, 0})
	for _, query := range []string{"SELECT twin FROM cards", "SELECT was->>'v' FROM audit.log", "SELECT v FROM cards_history", "SELECT v FROM ruled"} {
		f.decrypts(query, secret)
	}
	f.expect("SELECT count(changed) FROM cards", "0")
	f.pass(Source{}, checking, counts{2, 5, 0, 0})

	f.exec(`CREATE TABLE tickets (id int PRIMARY KEY, v text); INSERT INTO tickets VALUES (1, 'BASE64');
		CREATE MATERIALIZED VIEW summary AS SELECT v AS ticket FROM tickets;
		CREATE FUNCTION renew() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN REFRESH MATERIALIZED VIEW public.summary; RETURN NULL; END$$;
		CREATE TRIGGER renew AFTER UPDATE ON tickets EXECUTE FUNCTION renew()`)
	tickets := Source{Table: "tickets", Columns: []string{"v"}}
	f.pass(tickets, rotating, counts{1, 0, 1, 0}, "materialized view; refresh")
	f.pass(tickets, checking, counts{1, 1, 0, 0})
	f.exec("REFRESH MATERIALIZED VIEW summary")
	f.pass(tickets, checking, counts{0, 2, 0, 0})
	f.exec("DROP TABLE tickets CASCADE")
}

func (f fixture) testAuditLog() {
	f.exec(`CREATE TABLE staff (id int PRIMARY KEY, tax_id bytea, more bytea[]); INSERT INTO staff VALUES (1, '\xHEX', ARRAY['\xHEX'::bytea]);
		SET LOCAL bytea_output = 'hex'; CREATE TABLE audit AS SELECT to_jsonb(s) AS was, row_to_json(s) AS plain, s::text AS record FROM staff s`)
	f.pass(Source{}, rotating, counts{8, 0, 0, 0})
	f.pass(Source{}, checking, counts{0, 8, 0, 0})
	for _, row := range []string{"jsonb_populate_record(NULL::staff, was)", "json_populate_record(NULL::staff, plain)", "record::staff"} {
		f.decrypts("SELECT ("+row+").tax_id FROM audit", secret)
		f.decrypts("SELECT ("+row+").more[1] FROM audit", secret)
	}
}

func (f fixture) testPostgresLocks() {
	f.exec(`DROP TABLE cards; CREATE TABLE cards (id int PRIMARY KEY, v text) PARTITION BY LIST (id); CREATE TABLE part PARTITION OF cards DEFAULT;
		CREATE TABLE counters (n int); CREATE TABLE notes (v text); INSERT INTO notes VALUES ('BASE64')`)
	waitAtMost(f.T, pollInterval)
	for _, x := range []struct {
		statement     string
		whole, column int
	}{
		{"INSERT INTO part VALUES (1)", 1, 1},
		{"INSERT INTO notes VALUES ('')", 1, 0},
		{"CREATE TABLE imported AS TABLE notes", 1, 0},
		{"INSERT INTO counters SELECT count(*) FROM cards", 0, 0},
	} {
		tx := must(f.db.Begin())
		must(tx.Exec(x.statement))
		f.pass(Source{}, checking, counts{1, 0, 0, x.whole})
		f.pass(cards, checking, counts{0, 0, 0, x.column})
		tx.Rollback()
	}

	// Both write after the table was scanned, but only one began before the check.
	target := must(Source{}.Open(f.Context(), f.url, nil))
	defer target.Close()
	earlier := must(f.db.Begin())
	defer earlier.Rollback()
	r := must(rotation.Run(f.Context(), f.keyset, target, rotation.Options{Check: true, OnResult: func(rotation.Result) error {
		later := must(f.db.Begin())
		f.Cleanup(func() { later.Rollback() })
		must(later.Exec("INSERT INTO cards VALUES (1)"))
		_, err := earlier.Exec("INSERT INTO cards VALUES (2)")
		return err
	}}))
	if r.AtRisk != 1 {
		f.Errorf("%d transactions were reported", r.AtRisk)
	}
}

// await waits until a query selects true.
func (f fixture) await(query string) {
	for !sqltest.Value[bool](f, f.db, query) {
		time.Sleep(10 * time.Millisecond)
	}
}

func testPostgresStandby(t *testing.T) {
	server := sqltest.StartPostgres(t)
	primary := newFixture(t, server.URL)
	primary.exec("CREATE TABLE cards (id int PRIMARY KEY, v text)")
	f := primary
	f.url = server.StartStandby(t).URL
	f.db = sqltest.Open(t, f.url)
	f.await("SELECT count(*) > 0 FROM pg_stat_wal_receiver WHERE status = 'streaming'")
	f.exec("SELECT pg_wal_replay_pause()")
	f.await("SELECT pg_get_wal_replay_pause_state() = 'paused'")
	primary.exec("INSERT INTO cards VALUES (1, 'BASE64')")
	f.await("SELECT pg_last_wal_receive_lsn() >= '" + sqltest.Value[string](t, primary.db, "SELECT pg_current_wal_flush_lsn()::text") + "'")
	waitAtMost(t, pollInterval)
	f.pass(Source{}, checking, counts{0, 0, 0, 1}, "bytes of WAL behind", reasonLag)

	f.exec("SELECT pg_wal_replay_resume()")
	waitAtMost(t, time.Minute)
	f.pass(Source{}, checking, counts{1, 0, 0, 0}, "open on the primary")

	server.Stop()
	f.await("SELECT count(*) = 0 FROM pg_stat_wal_receiver")
	waitAtMost(t, pollInterval)
	f.pass(cards, checking, counts{1, 0, 0, 1}, "not following its primary")
}
