package column

import (
	"context"
	"fmt"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/taetest"
)

// loadIntoNewTable repeats the migration on an empty table, and then restores only the rows.
func (x *fixture) loadIntoNewTable(index Index) (empty *Table) {
	m := Migration{Column: "pay", Type: Int, Index: index, AcceptLeakage: true, DropPlaintext: true, Generation: 1}
	x.fill(9)
	x.check(errorOf(Encrypt(x.Context(), x.config, m)))
	x.exec("CREATE TABLE dump AS SELECT * FROM staff; DELETE FROM staff; DELETE FROM tae_columns")
	m.Report = func(Finding) {}
	x.check(errorOf(Encrypt(x.Context(), x.config, m)))
	empty = x.open()
	x.equal(x.selected(empty, "id", where("pay", Eq, 20)), "")
	x.exec("INSERT INTO staff SELECT * FROM dump")
	return empty
}

func testLoadedRows(x *fixture) {
	const want = `index of column "pay"`
	warnings, search := x.watch(), where("pay", Eq, 20)
	for _, index := range []Index{Equal, Order, POPE} {
		x.reset()
		table := x.loadIntoNewTable(index)
		x.equal(x.selected(table, "pay", Query{Where: []Condition{{"id", Eq, 2}}}), "20")
		x.same("the warnings before a search", warnings(), "")
		for _, want := range []string{want, ""} {
			// The POPE oracle may fail on the foreign labels.
			if _, err := table.Select(x.Context(), search); index != POPE {
				x.check(err)
			}
			x.same(fmt.Sprint("the warnings for index ", index), warnings(), want)
		}
		table = x.open()
		for range table.Rows(x.Context(), Query{Where: search.Where}) {
		}
		x.same("the warnings of Rows", warnings(), want)

		x.check(errorOf(Reindex(x.Context(), x.config, Migration{Column: "pay"})))
		x.exec("UPDATE staff SET id = id + 100 WHERE id <> 2") // unreadable cells are another matter
		if index != POPE {
			x.equal(x.selected(x.open(), "id", search), "2")
		}
		x.same("the warnings after the remedy", warnings(), "")
	}
}

func TestOpeningAndWritingSampleNothing(t *testing.T) {
	x := newFixture(t, sqltest.SQLite(t))
	warnings := x.watch()
	x.loadIntoNewTable(Equal)
	x.check(x.open().Insert(t.Context(), Row{"id": 10, "pay": 1}))
	x.same("the warnings", warnings(), "")
}

// A writer that may not decrypt values can still search for one that is absent. A denied request
// at each search would raise an alert.
func TestDeniedSampleIsNotRepeated(t *testing.T) {
	cluster := taetest.NewCluster(t, 3, 2, taetest.WithClient("app", taetest.Rights{Encrypt: true, Decrypt: true}),
		taetest.WithClient("writer", taetest.Rights{Encrypt: true}))
	x := &fixture{T: t, cluster: cluster, config: Config{DB: sqltest.Open(t, sqltest.SQLite(t)), Client: cluster.Client("app"), Table: "staff"}}
	x.fill(9)
	x.encrypt("pay", Int, Equal)
	var cells int
	count := client.Hook{OnCall: func(_ context.Context, call client.Call) { cells += call.Items }}
	x.config.IndexKeyset = x.config.Client.Keyset("default")
	x.config.Keyset = cluster.Client("writer", client.WithHook(count)).Keyset("default")
	table := x.open()
	for range 3 {
		x.equal(x.selected(table, "id", where("pay", Eq, -1)), "")
	}
	if cells != sampleSize {
		t.Errorf("the writer asked for %d cells, want %d", cells, sampleSize)
	}
}
