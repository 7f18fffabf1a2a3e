package column

import (
	"cmp"
	"database/sql"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/keysettest"
	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/internal/testing/testtier"
)

// A life is a sequence of migrations of one table, drawn from a seed. Between them, an application
// and its old version use the table. There is one rule: every value and search equals that of a
// plaintext twin, or an error or a warning names a remedy after which it does.
//
// The steps are in lifesteps_test.go. In PostgreSQL, life_integration_test.go adds two more applications.
type life struct {
	*fixture         // config is that of the application, but with the operator's connections
	appDB    *sql.DB // whose connections stay open through every step
	random   *rand.Rand
	twin     map[int64]Row
	columns  []*lifeColumn
	table    *Table // nil while the application names no encrypted column

	namespace string // with its dot, or empty
	name      string
	boundName string // to which the cells are bound
	serial    int64
	warnings  []string
}

// A stage is how far a column has come in the guide.
type stage int

const (
	plain      stage = iota
	backfilled       // the application does not know yet
	deployed         // it lists the column in Migrating
	dropped          // it still does
	finished
)

type lifeColumn struct {
	Migration
	sqlType   string
	indexes   []Index
	constants []string // with which a schema tool may fill it
	stage     stage
}

func TestLives(t *testing.T) {
	testtier.Slow(t)
	runLives(t, func(t *testing.T) string { return sqltest.SQLite(t) })
}

// runLives shares a cluster among a few lives, whose rotations all add epochs to it. Each of others
// starts a further application, and returns what that does after every step.
func runLives(t *testing.T, database func(*testing.T) string, others ...func(*life) (use func())) {
	const perCluster, steps = 10, 16
	lives := testtier.Pick(t, 10, 200)
	for first := 0; first < lives; first += perCluster {
		t.Run(fmt.Sprint("from", first), func(t *testing.T) {
			shared := newFixture(t, database(t))
			keysettest.Add(shared.cluster, 3, []string{"app"}, "index")
			for seed := first; seed < first+perCluster; seed++ {
				t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
					l := newLife(t, *shared, uint64(seed))
					uses := []func(){l.useOldApplication, l.useApplication}
					for _, start := range others {
						uses = append(uses, start(l))
					}
					for range steps {
						l.step()
						for _, use := range uses {
							use()
						}
					}
					l.end()
				})
			}
		})
	}
}

func newLife(t *testing.T, x fixture, seed uint64) *life {
	x.T = t
	if !x.postgres {
		x.url = sqltest.SQLite(t)
		x.config.DB = sqltest.Open(t, x.url)
	}
	x.reconnect()
	x.exec(x.pick("PRAGMA synchronous = 0; PRAGMA journal_mode = MEMORY",
		"DROP SCHEMA IF EXISTS public, moved CASCADE; CREATE SCHEMA public"))
	x.exec("CREATE TABLE staff (id integer PRIMARY KEY, mail text, pay bigint, note text); CREATE UNIQUE INDEX mail_index ON staff (mail)")

	l := &life{fixture: &x, random: rand.New(rand.NewPCG(seed, 1)), twin: map[int64]Row{}, name: "staff", boundName: "staff"}
	l.appDB = x.config.DB
	if x.postgres {
		l.appDB = sqltest.Open(t, x.url)
	}
	l.config.Warn = l.note
	l.config.IndexKeyset = x.config.Client.Keyset(oneOf(l, "default", "index"))
	l.columns = []*lifeColumn{
		{Migration: Migration{Column: "mail", Type: Text, FoldCase: oneOf(l, true, false)}, sqlType: "text",
			indexes: []Index{Equal}, constants: []string{"NULL", "''", "'unknown'"}},
		{Migration: Migration{Column: "pay", Type: Int}, sqlType: "bigint",
			indexes: []Index{None, Equal, Order, POPE}, constants: []string{"NULL", "0", "-1"}},
	}
	for _, c := range l.columns {
		c.Index = oneOf(l, c.indexes...)
		c.Guard = true
		c.AcceptLeakage = true
		c.Report = l.note
	}

	for id := range int64(12) {
		l.insertInSQL(id)
	}
	return l
}

func oneOf[T any](l *life, choices ...T) T { return choices[l.random.IntN(len(choices))] }

func (l *life) note(f Finding) {
	if f.Outcome == Warning {
		l.warnings = append(l.warnings, f.String())
	}
}

// warned reports whether the present step has given a warning with this text.
func (l *life) warned(text string) bool {
	return strings.Contains(strings.Join(l.warnings, "\n"), text)
}

func (l *life) unique() int64 {
	l.serial++
	return 100 + l.serial
}

func (l *life) ids() []int64 { return slices.Sorted(maps.Keys(l.twin)) }

// value draws a value for a row. The first ten rows have no NULL, since a constant that replaces
// fewer values is not noticed.
func (l *life) value(c *lifeColumn, id int64) any {
	switch {
	case id >= 10 && l.random.IntN(4) == 0:
		return nil
	case c.Type == Int:
		return 1 + l.random.Int64N(20)
	}
	return fmt.Sprint(oneOf(l, "Ada", "bo", "ÉVA"), l.unique(), "@shop.test")
}

func (l *life) insertInSQL(id int64) {
	l.exec("INSERT INTO "+l.config.Table+" (id) VALUES ($1)", id)
	l.twin[id] = Row{"id": id, "mail": nil, "pay": nil, "note": nil}
	for _, c := range l.columns {
		if c.stage < dropped {
			l.updateInSQL(c, id)
		}
	}
}

func (l *life) updateInSQL(c *lifeColumn, id int64) {
	value := l.value(c, id)
	sqltest.Exec(l, l.appDB, "UPDATE "+l.config.Table+" SET "+c.Column+" = $1 WHERE id = $2", value, id)
	l.twin[id][c.Column] = value
}

// useOldApplication reads and writes only the plaintext.
func (l *life) useOldApplication() {
	for _, c := range l.columns {
		if c.stage >= dropped {
			continue
		}
		var want []string
		for _, id := range l.ids() {
			want = append(want, fmt.Sprint(l.twin[id][c.Column]))
		}
		got := l.column("SELECT " + c.Column + " FROM " + l.config.Table + " ORDER BY id")
		l.same("the plaintext of "+c.Column, fmt.Sprint(got), fmt.Sprint(want))

		l.updateInSQL(c, oneOf(l, l.ids()...))
	}
	if l.random.IntN(4) == 0 {
		l.insertInSQL(l.unique())
	}
}

// restart deploys the version of the application that the guide asks for at the columns' stages.
func (l *life) restart() { l.table = l.openOn(l.appDB) }

// openOn returns nil if the application names no encrypted column.
func (l *life) openOn(db *sql.DB) (table *Table) {
	var named, migrating []string
	for _, c := range l.columns {
		if c.stage >= deployed {
			named = append(named, c.Column)
		}
		if c.stage == deployed || c.stage == dropped {
			migrating = append(migrating, c.Column)
		}
	}
	l.config.Migrating = migrating

	if len(named) > 0 {
		l.withRemedies(&l.config, func() (err error) {
			config := l.config
			config.DB = db
			table, err = Open(l.Context(), config, named...)
			return err
		})
	}
	return table
}

// useApplication loads, searches and saves whole rows, as an ORM does. No request may fail.
func (l *life) useApplication() {
	if l.table == nil {
		return
	}
	rows := l.compare(l.table, Query{OrderBy: "id"}, func(Row) bool { return true })
	l.searchMail(l.table)
	l.searchPay(l.table)

	row := oneOf(l, rows...)
	save := l.table.Update
	if l.random.IntN(4) == 0 {
		row = Row{"id": l.unique(), "mail": nil, "pay": nil}
		save = l.table.Insert
	}
	id := row["id"].(int64)
	changed := oneOf(l, l.columns...)
	row[changed.Column] = l.value(changed, id)
	row["note"] = fmt.Sprint("saved", l.unique())
	l.check(save(l.Context(), row))
	l.twin[id] = row
}

func (l *life) searchMail(table *Table) {
	if mail, ok := l.twin[oneOf(l, l.ids()...)]["mail"].(string); ok {
		spelled := mail
		if c := l.columns[0]; c.FoldCase && c.stage >= deployed {
			spelled = strings.ToUpper(mail)
		}
		l.compare(table, where("mail", Eq, spelled), func(row Row) bool { return row["mail"] == mail })
	}
}

func (l *life) searchPay(table *Table) {
	least := l.random.Int64N(20)
	query := where("pay", Ge, least)
	query.Limit = 3
	l.compare(table, query, func(row Row) bool { return row["pay"] != nil && row["pay"].(int64) >= least })
}

// compare requires that a query returns the matching rows of the twin.
func (l *life) compare(table *Table, query Query, matches func(Row) bool) []Row {
	var want []Row
	for _, id := range l.ids() {
		if matches(l.twin[id]) {
			want = append(want, l.twin[id])
		}
	}
	if query.OrderBy == "pay" {
		slices.SortStableFunc(want, func(a, b Row) int { return cmp.Compare(a["pay"].(int64), b["pay"].(int64)) })
		want = want[:min(len(want), query.Limit)]
	}

	query.Columns = []string{"id", "mail", "pay", "note"}
	result, err := table.Select(l.Context(), query)
	l.check(err)
	l.same(fmt.Sprint("the result of ", query.Where), fmt.Sprint(result.Rows), fmt.Sprint(want))
	return result.Rows
}

// end requires that the way back is still open.
func (l *life) end() {
	for _, c := range l.columns {
		if c.stage > plain {
			l.rollBack(c)
		}
	}
	l.useOldApplication()
}
