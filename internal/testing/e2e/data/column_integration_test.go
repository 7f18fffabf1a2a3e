//go:build system && integration

package data

import (
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/sqltest"
)

func TestIntegrationColumnCommands(t *testing.T) {
	server := sqltest.StartPostgres(t)
	c := newColumnClient(t, server.NewDatabase(t))
	c.lifecycle()

	c.exec("DROP TABLE staff, tae_columns")
	c.survivesKills(func(table, condition string) (func() bool, func()) {
		holder := sqltest.Open(t, c.url)
		sqltest.Exec(t, holder, "SELECT pg_advisory_lock(1)")
		c.exec("CREATE FUNCTION stall() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN IF " + condition + " THEN PERFORM pg_advisory_xact_lock(1); END IF; RETURN NEW; END'")
		c.exec("CREATE TRIGGER " + e2e.StallTrigger + " BEFORE UPDATE ON " + table + " FOR EACH ROW EXECUTE FUNCTION stall()")
		reached := func() bool {
			return sqltest.Value[bool](t, c.db, "SELECT count(*) > 0 FROM pg_locks WHERE locktype = 'advisory' AND NOT granted")
		}
		return reached, func() {
			holder.Close()
			c.exec("DROP FUNCTION stall CASCADE")
		}
	})

	benchColumns(t, "--db="+c.url, "--config="+c.cluster.ClientConfig())
	if left := sqltest.Value[int](t, c.db, "SELECT count(*) FROM pg_namespace WHERE nspname LIKE 'tae_bench%'"); left != 0 {
		t.Error("the benchmark left its schema behind")
	}
}
