//go:build integration

package column

import (
	"bytes"
	"context"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/internal/testing/testtier"
)

func TestIntegrationPostgres(t *testing.T) {
	server := sqltest.StartPostgres(t)
	for name, scenario := range scenarios {
		t.Run(name, func(t *testing.T) { scenario(newFixture(t, server.NewDatabase(t)+"&timezone=Europe/Amsterdam")) })
	}
	t.Run("SchemaAndPartitions", func(t *testing.T) {
		x := newFixture(t, server.NewDatabase(t))
		x.exec(`CREATE SCHEMA "H'R"; CREATE TABLE "H'R".staff (id int PRIMARY KEY, pay int NOT NULL) PARTITION BY RANGE (id);
			CREATE TABLE rest PARTITION OF "H'R".staff DEFAULT; INSERT INTO rest VALUES (1, 5), (2, 7)`)
		x.config.Table = "H'R.staff"
		x.equal(x.selected(x.encrypt("pay", Int, POPE), "pay", where("pay", Gt, 5)), "7")
		x.check(errorOf(Decrypt(t.Context(), x.config, Migration{Column: "pay"})))
		x.equal(x.column("SELECT pay FROM rest ORDER BY id"), "5 7")
	})
	t.Run("Inheritance", func(t *testing.T) {
		x := newFixture(t, server.NewDatabase(t))
		x.fill(1)
		x.exec("CREATE TABLE former () INHERITS (staff); INSERT INTO former VALUES (2, 20)")
		x.fails(errorOf(Encrypt(t.Context(), x.config, Migration{Column: "pay", Type: Int, Index: POPE})), ErrInvalid, "inherit")
		x.equal(x.selected(x.encrypt("pay", Int, Equal), "id", where("pay", Eq, 20)), "2")
	})
	t.Run("GuardOnPartitionsAndChildren", func(t *testing.T) {
		for _, tables := range []string{
			"PARTITION BY RANGE (id); CREATE TABLE low PARTITION OF staff FOR VALUES FROM (0) TO (5); CREATE TABLE rest PARTITION OF staff DEFAULT",
			"; CREATE TABLE low () INHERITS (staff)",
		} {
			x := newFixture(t, server.NewDatabase(t))
			x.exec("CREATE TABLE staff (id int PRIMARY KEY, pay int) " + tables + "; INSERT INTO low VALUES (1, 10)")
			x.check(errorOf(Encrypt(t.Context(), x.config, Migration{Column: "pay", Type: Int, DropPlaintext: true, Guard: true})))
			x.refused(sqltest.Try(x.config.DB, "UPDATE staff SET id = 9"), "cannot change")
			x.exec("ALTER TABLE staff ADD COLUMN note text")
			x.check(errorOf(Decrypt(t.Context(), x.config, Migration{Column: "pay"})))
			x.exec("UPDATE staff SET id = 9")
		}
	})
	t.Run("ChildDeclaresColumn", func(t *testing.T) {
		x := newFixture(t, server.NewDatabase(t))
		x.fill(1)
		x.exec(`ALTER TABLE staff ADD UNIQUE (pay), ADD CHECK (pay > 0); CREATE TABLE former (LIKE staff INCLUDING ALL);
			ALTER TABLE former INHERIT staff, ALTER pay SET NOT NULL, ALTER pay SET DEFAULT 3; INSERT INTO former VALUES (2, 20)`)
		before := x.describe()
		x.encrypt("pay", Int, Equal)
		x.equal(x.column("SELECT attrelid::regclass::text FROM pg_attribute WHERE attname = 'pay'"), "")
		x.check(errorOf(Decrypt(t.Context(), x.config, Migration{Column: "pay"})))
		x.same("the schema", x.describe(), before)
	})
	t.Run("RenamedAndRestoredSchema", func(t *testing.T) {
		x := newFixture(t, server.NewDatabase(t))
		x.exec(`CREATE SCHEMA one; GRANT USAGE ON SCHEMA one TO PUBLIC; CREATE TYPE one.grade AS ENUM ('a', 'b');
			CREATE TABLE one.staff (id int PRIMARY KEY, grade one.grade DEFAULT 'b' CHECK (grade >= 'a')); INSERT INTO one.staff VALUES (1, 'a')`)
		app := *x
		app.config, x.config.Table = x.asRole("tenant", "ALL ON one.staff"), "one.staff"
		x.encrypt("grade", Text, POPE)
		url, _, _ := strings.Cut(x.url, "&")
		dump, err := exec.Command(testtier.Program(t, "pg_dump"), "--schema=one", url).Output()
		x.check(err)
		x.exec("ALTER SCHEMA one RENAME TO two")
		restore := exec.Command(testtier.Program(t, "psql"), "-X", "--set=ON_ERROR_STOP=1", url)
		restore.Stdin, restore.Stderr = bytes.NewReader(dump), t.Output()
		x.check(restore.Run())
		for _, table := range []string{"two.staff", "one.staff"} {
			app.config.Table, x.config.Table = table, table
			x.check(app.open().Insert(t.Context(), Row{"id": 2}))
			x.equal(app.selected(app.open(), "grade", where("grade", Ge, "a")), "a b")
			app.exec("DELETE FROM " + table + " WHERE id = 1")
			x.check(errorOf(Decrypt(t.Context(), x.config, Migration{Column: "grade"})))
			x.equal(x.column("SELECT pg_typeof(grade)::text FROM "+table), table[:4]+"grade")
		}
	})
	t.Run("CaselessCollation", func(t *testing.T) {
		x := newFixture(t, server.NewDatabase(t))
		x.exec(`CREATE COLLATION "No Case" (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
			CREATE TABLE staff (id int PRIMARY KEY, note text COLLATE "No Case" UNIQUE); INSERT INTO staff VALUES (1, 'Été')`)
		table := x.encrypt("note", Text, Equal)
		x.equal(x.selected(table, "note", where("note", Eq, "éTÉ")), "Été")
		x.fails(table.Insert(t.Context(), Row{"id": 2, "note": "été"}), ErrDuplicate, "")
	})
	t.Run("Publications", func(t *testing.T) {
		x := newFixture(t, server.NewDatabase(t))
		x.fill(1)
		x.exec("CREATE TABLE other (); CREATE PUBLICATION unrelated FOR TABLE other; CREATE PUBLICATION everything FOR ALL TABLES")
		const adds, drops = "stop until their table has the new columns, and keep ", "subscribers keep "
		expect := func(migrate func(context.Context, Config, Migration) (int64, error), m Migration, want ...string) {
			t.Helper()
			var got []string
			m.Column, m.Type, m.Generation, m.Report = "pay", Int, 1, func(f Finding) {
				if strings.HasPrefix(f.Object, "publication") && f.Outcome == Warning {
					got = append(got, f.String())
				}
			}
			x.check(errorOf(migrate(t.Context(), x.config, m)))
			if !slices.EqualFunc(got, want, strings.Contains) {
				t.Errorf("got the warnings %q, want %q", got, want)
			}
		}
		expect(Encrypt, Migration{}, adds+`"pay" with`)
		expect(Encrypt, Migration{})
		expect(Decrypt, Migration{DryRun: true}, drops+`"pay_enc" and "pay_idx1" with`)
		expect(Encrypt, Migration{DropPlaintext: true}, drops+`"pay" with`)
		expect(Encrypt, Migration{DropPlaintext: true, Guard: true})
		x.exec("ALTER TABLE tae_columns DROP COLUMN key_types")
		expect(Reindex, Migration{}, adds+`"pay_idx1" with`, "tae_columns has the column key_types")
		expect(Decrypt, Migration{}, adds+`"pay_enc" and "pay_idx2" with`)
	})
	t.Run("ServerCrash", func(t *testing.T) {
		x := newFixture(t, server.NewDatabase(t))
		x.fill(500)
		x.equal(x.selected(x.encrypt("pay", Int, POPE), "pay", where("pay", Lt, 30)), "10 20")
		server.Stop()
		server.Start(t)
		x.config.DB = sqltest.Open(t, x.url)
		if result, err := x.open().Select(t.Context(), where("pay", Lt, 30)); err != nil || len(result.Rows) != 2 || result.Compared >= 500 {
			t.Errorf("the sorted tree did not survive: %+v, %v", result, err)
		}
	})
}
