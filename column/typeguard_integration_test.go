//go:build integration

package column

import (
	"testing"

	"github.com/tae/tae/internal/testing/sqltest"
)

func TestIntegrationTypeGuard(t *testing.T) {
	const refusal = "decrypt_before_changing_key_type"
	x := newFixture(t, sqltest.StartPostgres(t).URL+"&timezone=UTC&default_query_exec_mode=describe_exec")
	warnings := x.watch()
	guard := Migration{Column: "pay", Type: Int, DropPlaintext: true, Guard: true}
	create := func(statements string) {
		x.reset()
		x.exec(statements)
		x.warningsOf(Encrypt, guard)
	}
	retype := func(to string) error {
		return sqltest.Try(x.config.DB, "ALTER TABLE "+x.config.Table+" ALTER id TYPE "+to)
	}

	for _, c := range []struct{ from, value, harmless, harmful string }{
		{"int", "1", "bigint", "uuid USING gen_random_uuid()"},
		{"bigint", "1", "smallint", "text"},
		{"amount", "1", "bigint", "numeric"},
		{"varchar(9)", "'1'", "citext", "int USING id::int"},
		{"uuid", "gen_random_uuid()", "text", "bytea USING id::text::bytea"},
		{"bytea", "'a'", "bytea", "text"},
		{"date", "'2024-01-02'", "date", "timestamp"},
		{"timestamp", "'2024-01-02'", "timestamptz", "date"},
	} {
		t.Log(c)
		create("CREATE TABLE staff (id " + c.from + " PRIMARY KEY, pay int); INSERT INTO staff VALUES (" + c.value + ", 10)")
		x.refused(retype(c.harmful), refusal)
		x.check(retype(c.harmless))
		x.refused(retype(c.harmful), refusal)
		x.equal(x.selected(x.open(), "pay", Query{}), "10")
	}

	// Tables can still join the family, and a repeated command guards them.
	for _, c := range []struct{ family, join string }{
		{"PARTITION BY LIST (year); CREATE TABLE first PARTITION OF staff FOR VALUES IN (1)", "staff ATTACH PARTITION second DEFAULT"},
		{"; CREATE TABLE first () INHERITS (staff)", "second INHERIT staff"},
	} {
		create("CREATE TABLE staff (id int, year int, pay int, PRIMARY KEY (id, year)) " + c.family + "; INSERT INTO staff VALUES (1, 1, 10)")
		x.refused(retype("text"), refusal)
		x.exec("CREATE TABLE second (LIKE staff); ALTER TABLE " + c.join)
		x.warningsOf(Encrypt, guard)
		x.equal(x.column("SELECT convalidated FROM pg_constraint WHERE conrelid = 'second'::regclass AND contype = 'c'"), "true")
	}

	// A guard without the constraint is complete, and is upgraded once.
	const constraints = " FROM pg_constraint WHERE conname LIKE '%" + refusal + "'"
	create("CREATE TABLE staff (id int PRIMARY KEY, pay int); INSERT INTO staff VALUES (1, 10)")
	x.exec("ALTER TABLE staff DROP CONSTRAINT " + x.column("SELECT conname" + constraints)[0])
	x.equal(x.faults(), "")
	x.same("the warnings", warnings(), "")
	x.warningsOf(Encrypt, guard)
	x.refused(retype("text"), refusal)
	upgraded := x.column("SELECT oid" + constraints)
	x.warningsOf(Encrypt, guard)
	x.equal(x.column("SELECT oid"+constraints), upgraded[0])

	x.exec("CREATE SCHEMA crm; ALTER TABLE staff SET SCHEMA crm; ALTER TABLE tae_columns SET SCHEMA crm")
	x.config.Table = "crm.staff"
	x.warningsOf(Encrypt, guard)
	x.equal(x.column("SELECT pronamespace::regnamespace::text FROM pg_proc WHERE proname LIKE 'tae%'"), "crm")
	x.warningsOf(Encrypt, Migration{Column: "pay", Type: Int, DropGuard: true})
	x.check(retype("text"))
}
