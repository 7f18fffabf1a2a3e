package sql

import (
	"testing"
	"time"

	"github.com/tae/tae/internal/rotation"
	"github.com/tae/tae/internal/testing/sqltest"
)

// waitAtMost sets how long the checks of a test wait. Such tests must not be parallel.
func waitAtMost(t *testing.T, wait time.Duration) {
	before := unseenWait
	unseenWait = wait
	t.Cleanup(func() { unseenWait = before })
}

func TestOpenTransaction(t *testing.T) {
	newFixture(t, sqltest.SQLite(t)).testOpenTransaction("the database (locked by another connection)")
}

func (f fixture) testOpenTransaction(cause string) {
	f.exec("CREATE TABLE cards (id int PRIMARY KEY, v text)")
	tx := must(f.db.Begin())
	defer tx.Rollback()
	must(tx.Exec(f.objects.Replace("INSERT INTO cards VALUES (1, 'BASE64')")))
	waitAtMost(f.T, 0)
	f.pass(Source{}, checking, counts{0, 0, 0, 1}, cause, reasonOpen)
	f.pass(cards, checking, counts{0, 0, 0, 1}, cause)
	f.pass(cards, rotating, counts{})

	// The check sees what a transaction commits while it waits, or before.
	waitAtMost(f.T, time.Minute)
	defer time.AfterFunc(2*pollInterval, func() { tx.Commit() }).Stop()
	if r := f.pass(Source{}, checking, counts{1, 0, 0, 0}); r.Verdict(rotation.Policy{}) != rotation.LeftBehind {
		f.Error("the committed row was missed")
	}
}
