//go:build integration

package sql

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/sql/sqlopen"
	"github.com/tae/tae/internal/testing/sqltest"
)

func TestIntegrationMySQL(t *testing.T) {
	sqltest.EachMySQL(t, func(t *testing.T, server *sqltest.Server) {
		run := func(name string, test func(fixture)) {
			t.Run(name, func(t *testing.T) { test(newFixture(t, server.NewDatabase(t))) })
		}
		run("tables", fixture.testMySQLTables)
		run("prefix keys", fixture.testPrefixKeys)
		run("timestamp keys", fixture.testTimestampKeys)
		run("sql_mode", fixture.testSQLModes)
		run("large cells", func(f fixture) {
			f.testLargeCells("(id varchar(9), b longblob, c longtext, PRIMARY KEY (id(3)))", 5<<20)
		})
		run("chunks", func(f fixture) { f.testChunkKeys("blob", "x'%x'") })
		if strings.HasSuffix(t.Name(), "MariaDB") {
			run("open transactions", func(f fixture) { f.testOpenTransaction("the database (locked by connection ") })
			run("standby", func(f fixture) {
				f.testDetached("CHANGE MASTER TO MASTER_HOST = '127.0.0.1'", "STOP SLAVE ''; RESET SLAVE '' ALL;")
				f.testDetached("CHANGE MASTER 'old' TO MASTER_HOST = '127.0.0.1'", "STOP SLAVE 'old'; RESET SLAVE 'old' ALL;")
			})
			return
		}
		run("open transactions", func(f fixture) { f.testOpenTransaction(".cards (locked by connection ") })
		run("standby", func(f fixture) {
			f.testDetached("CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1'", "STOP REPLICA FOR CHANNEL ''; RESET REPLICA ALL FOR CHANNEL '';")
			f.testDetached("CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1' FOR CHANNEL 'old'",
				"STOP REPLICA FOR CHANNEL 'old'; RESET REPLICA ALL FOR CHANNEL 'old';")
		})
		run("JSON", fixture.testMySQLJSON)
		run("packets", fixture.testPackets)
		run("VERIFY_CA", fixture.testVerifyCA)
	})
}

func (f fixture) testMySQLTables() {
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
	f.Setenv("RESTRICTED", strings.Replace(f.url, "root@", "rotator:test@", 1))
	restricted.pass(Source{}, checking, counts{0, 2, 0, 1}, "account cannot see", "open transactions, which this role cannot see", "standby, which this role cannot see")
	f.exec(`GRANT UPDATE (b) ON users TO rotator;
		UPDATE users SET b = x'HEX'`)
	restricted.pass(Source{Table: "users", Columns: []string{"b"}}, rotating, counts{2, 0, 0, 0}, "any ON UPDATE column")
	f.exec(`GRANT SELECT, UPDATE ON * TO rotator;
		UPDATE users SET b = x'HEX'`)
	restricted.pass(Source{}, rotating, counts{2, 1, 0, 0}, "will fire")

	if strings.Contains(sqltest.Value[string](f, f.db, "SELECT version()"), "MariaDB") {
		f.exec(`CREATE TABLE versioned (id int PRIMARY KEY, c text) WITH SYSTEM VERSIONING;
			INSERT INTO versioned VALUES (1, 'BASE64')`)
		f.pass(Source{Exclude: []string{"users"}}, rotating, counts{1, 1, 1, 0}, "DELETE HISTORY")
	}
	testForeignKeys(f)
}

// setGlobal changes a setting for new connections until the test ends.
func (f fixture) setGlobal(name, value string) {
	f.exec(fmt.Sprintf("SET GLOBAL %s = %s", name, value))
	f.Cleanup(func() { f.exec(fmt.Sprintf("SET GLOBAL %s = DEFAULT", name)) })
}

func (f fixture) testPrefixKeys() {
	for i, keyType := range []string{"varchar(300)", "text"} {
		f.exec(fmt.Sprintf(`CREATE TABLE pages%d (url %s, v text, changed datetime ON UPDATE current_timestamp, PRIMARY KEY (url(20)));
			INSERT INTO pages%[1]d (url, v) WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 100)
				SELECT concat(i, repeat('/path', 10)), 'BASE64' FROM n`, i, keyType))
	}
	tx := must(f.db.Begin()) // a scan that locks all rows would meet these
	defer tx.Rollback()
	must(tx.Exec("INSERT INTO pages0 (url) VALUES ('held')"))
	must(tx.Exec("INSERT INTO pages1 (url) VALUES ('held')"))
	f.pass(Source{Timeout: 20 * time.Second}, rotating, counts{200, 0, 0, 0})
	f.expect("SELECT count(changed) FROM pages0", "0")
}

// Both rows are at 02:30 local time, in the hour that repeats.
func (f fixture) testTimestampKeys() {
	f.exec(`INSERT INTO mysql.time_zone VALUES (1, 'N');
		INSERT INTO mysql.time_zone_name VALUES ('Seasonal', 1);
		INSERT INTO mysql.time_zone_transition_type VALUES (1, 0, 3600, 0, 'W'), (1, 1, 7200, 1, 'S');
		INSERT INTO mysql.time_zone_transition VALUES (1, 1711846800, 1), (1, 1729990800, 0);
		CREATE TABLE events (at timestamp PRIMARY KEY, v text);
		INSERT INTO events VALUES (from_unixtime(1729989000), 'BASE64'), (from_unixtime(1729992600), 'BASE64')`)
	f.setGlobal("time_zone", "'Seasonal'")
	f.pass(Source{}, rotating, counts{2, 0, 0, 0}, `events.v["2024-10-27 00:30:00"]`)
	f.pass(Source{Table: "events", Columns: []string{"v"}}, checking, counts{0, 2, 0, 0})
}

func (f fixture) testSQLModes() {
	f.exec(`CREATE TABLE odd (name char(5), day date, v text, changed datetime ON UPDATE current_timestamp, PRIMARY KEY (name, day));
		INSERT INTO odd (name, day) VALUES ('', '2024-01-01'), ('a\\\\', '2024-01-01');
		INSERT IGNORE INTO odd VALUES ('', '0000-00-00', '', '0000-00-00')`)
	modes := []string{"", "ANSI,TRADITIONAL,NO_BACKSLASH_ESCAPES,HIGH_NOT_PRECEDENCE,PAD_CHAR_TO_FULL_LENGTH,NO_UNSIGNED_SUBTRACTION"}
	if strings.Contains(f.Name(), "MariaDB") {
		modes = append(modes, "ORACLE,EMPTY_STRING_IS_NULL,ONLY_FULL_GROUP_BY")
	}
	for _, mode := range modes {
		f.exec("UPDATE IGNORE odd SET v = 'BASE64', changed = changed")
		f.setGlobal("sql_mode", "'"+mode+"'")
		f.pass(Source{}, rotating, counts{3, 0, 0, 0})
		f.pass(Source{}, checking, counts{0, 3, 0, 0})
	}
}

// testDetached configures replication, and never starts it.
func (f fixture) testDetached(configure, reset string) {
	f.exec(configure)
	waitAtMost(f.T, pollInterval)
	f.pass(Source{}, checking, counts{0, 0, 0, 1}, "not following its primary", "former source: "+reset)
	f.exec(strings.ReplaceAll(reset, "; ", ";\n"))
	f.pass(Source{}, checking, counts{0, 0, 0, 0})
}

func (f fixture) testMySQLJSON() {
	f.exec(`CREATE TABLE orders (id int PRIMARY KEY, doc json);
		INSERT INTO orders VALUES (1, json_object('a."b"', json_array(9.90, 'card BASE64', timestamp '2024-01-02 03:04:05'), 'bytes', x'00ff')),
			(2, json_quote('BASE64')), (3, json_object('BASE64', json_object('v', 'BASE64', 'price', 1.50))),
			(4, json_object('text', 'base64:type15:BASE64', 'bytes', CAST(x'HEX' AS binary)))`)
	const types = `SELECT group_concat(concat_ws(',', json_type(doc->'$.*[0]'), json_type(json_extract(doc->'$.*', '$[0][0]')), json_type(json_extract(doc->'$.*', '$[0][2]')),
		json_type(doc->'$.bytes'), json_type(doc->'$.text'), json_type(json_extract(doc->'$.*.price', '$[0]')), json_length(doc)) ORDER BY id) FROM orders`
	before := sqltest.Value[string](f, f.db, types)
	f.pass(Source{}, rotating, counts{6, 0, 0, 0})
	f.pass(Source{}, checking, counts{0, 6, 0, 0})
	f.expect(types, before)
	for _, kind := range []string{"DECIMAL", "DATETIME", "BLOB"} {
		if !strings.Contains(before, kind) {
			f.Errorf("no %s among the types %s", kind, before)
		}
	}
	f.decrypts("SELECT doc->>'$' FROM orders WHERE id = 2", secret)
	f.decrypts("SELECT substr(doc->>'$.bytes', 15) FROM orders WHERE id = 4", secret)
}

func (f fixture) testPackets() {
	f.exec(`CREATE TABLE docs (id int PRIMARY KEY, doc json, v mediumtext);
		INSERT INTO docs VALUES (1, json_array('BASE64', repeat('.', 70000)), NULL), (2, json_array('BASE64'), concat('BASE64', repeat('.', 70000)))`)
	f.setGlobal("max_allowed_packet", "65536")
	f.pass(Source{}, rotating, counts{1, 0, 2, 0}, "exceeds max_allowed_packet", "raise max_allowed_packet")
	f.pass(Source{Table: "docs", Columns: []string{"doc"}}, checking, counts{0, 1, 1, 0})
}

// The certificates that MySQL generates name no host.
func (f fixture) testVerifyCA() {
	data := sqltest.Value[string](f, f.db, "SELECT @@datadir")
	for parameters, want := range map[string]string{
		"VERIFY_CA&ssl-ca=" + filepath.Join(data, "ca.pem"):          "<nil>",
		"VERIFY_CA&ssl-ca=" + filepath.Join(data, "client-cert.pem"): "unknown authority",
		"VERIFY_IDENTITY&ssl-ca=" + filepath.Join(data, "ca.pem"):    "x509",
	} {
		db, err := sqlopen.Open(f.Context(), f.url+"?ssl-mode="+parameters)
		if err == nil {
			db.Close()
		}
		if !strings.Contains(fmt.Sprint(err), want) {
			f.Errorf("%s: %v", parameters, err)
		}
	}
}
