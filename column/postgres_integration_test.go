//go:build integration

package column

import (
	"testing"

	"github.com/tae/tae/internal/testing/sqltest"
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
