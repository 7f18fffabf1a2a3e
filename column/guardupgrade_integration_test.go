//go:build integration

package column

import (
	"errors"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/sqltest"
)

func TestIntegrationGuardUpgradeBesideOthers(t *testing.T) {
	x := newFixture(t, sqltest.StartPostgres(t).URL)
	others := x.config.DB
	guard := Migration{Column: "pay", Type: Int, DropPlaintext: true, Guard: true}
	const functions = "SELECT strpos(prosrc, 'DISCARD PLANS') > 0 FROM pg_proc WHERE proname LIKE 'tae%guard'"

	// upgradeDuring upgrades a guard while another transaction is open, which commits if the upgrade waits for it.
	upgradeDuring := func(statements func(keyGuard) string) (waited bool, err error) {
		x.reset()
		x.exec("CREATE TABLE staff (id int PRIMARY KEY, pay int, note text); INSERT INTO staff VALUES (1, 10, 'ada')")
		x.warningsOf(Encrypt, guard)
		table := x.open()
		downgradeGuard(t, x.config, table)
		x.exec("SET default_transaction_isolation = 'repeatable read'")

		other, err := others.BeginTx(t.Context(), nil)
		x.check(err)
		defer other.Rollback()
		x.check(errorOf(other.Exec(statements(keyGuard{table.schema, table.schema.field("pay")}))))

		done := make(chan error, 1)
		go func() { done <- errorOf(Encrypt(t.Context(), x.config, guard)) }()
		for !sqltest.Value[bool](t, others, "SELECT count(*) > 0 FROM pg_locks WHERE NOT granted") {
			select {
			case err := <-done:
				return false, err
			case <-time.After(5 * time.Millisecond):
			}
		}
		x.check(other.Commit())
		return true, <-done
	}

	if waited, err := upgradeDuring(func(keyGuard) string { return "TABLE staff; UPDATE staff SET note = 'b'" }); waited || err != nil {
		t.Errorf("beside a reader and writer: waited %t, got %v", waited, err)
	}
	x.equal(x.column(functions), "true")

	const lock = "LOCK staff IN SHARE UPDATE EXCLUSIVE MODE; "
	if waited, err := upgradeDuring(func(g keyGuard) string { return lock + g.defineFunction() }); !waited || err != nil {
		t.Errorf("beside another upgrade: waited %t, got %v", waited, err)
	}
	x.equal(x.column(functions), "true")

	if _, err := upgradeDuring(func(keyGuard) string { return lock + "UPDATE tae_columns SET generation = generation + 1" }); !errors.Is(err, ErrStale) {
		t.Errorf("beside a migration: got %v, want ErrStale", err)
	}
	x.equal(x.column(functions), "false")
}
