package column

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/taetest"
)

// scenarios run on SQLite, and in the integration tier on PostgreSQL.
var scenarios = map[string]func(*fixture){
	"RandomOperations": testRandomOperations, "ConcurrentPOPE": testConcurrentPOPE, "IndexInUse": testIndexInUse,
	"InvalidRequests": testInvalidRequests, "HostileNames": testHostileNames, "NormalizedKey": testNormalizedKey,
	"Transactions": testTransactions, "DecryptCells": testDecryptCells,
	"InvalidMigrations": testInvalidMigrations, "Resume": testResume, "WritePlaintext": testWritePlaintext,
	"Reindex": testReindex, "Rename": testRename, "WayBack": testWayBack,
	"ClearedPlaintext": testClearedPlaintext, "CopiedTable": testCopiedTable, "RebuiltTable": testRebuiltTable,
}

func TestSQLite(t *testing.T) {
	for name, scenario := range scenarios {
		t.Run(name, func(t *testing.T) { scenario(newFixture(t, sqltest.SQLite(t))) })
	}
}

// A fixture is a cluster, and a database in which tests create the table "staff".
type fixture struct {
	*testing.T
	cluster  *taetest.Cluster
	config   Config
	url      string
	postgres bool
}

func newFixture(t *testing.T, url string) *fixture {
	all := taetest.Rights{Encrypt: true, Decrypt: true}
	cluster := taetest.NewCluster(t, 3, 2, taetest.WithClient("app", all), taetest.WithClient("other", all))
	cluster.Network.SetFaults(netsim.Faults{})
	x := &fixture{t, cluster, Config{DB: sqltest.Open(t, url), Client: cluster.Client("app"), Table: "staff"}, url, strings.HasPrefix(url, "postgres")}
	if !x.postgres {
		x.exec("PRAGMA journal_mode = WAL")
	}
	return x
}

func (x *fixture) check(err error) {
	x.Helper()
	if err != nil {
		x.Fatal(err)
	}
}

func (x *fixture) fails(err, want error, text string) {
	x.Helper()
	if !errors.Is(err, want) || !strings.Contains(err.Error(), text) {
		x.Errorf("got %v; want %v with %q", err, want, text)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func (x *fixture) exec(statement string, args ...any) {
	x.Helper()
	sqltest.Exec(x, x.config.DB, statement, args...)
}

// column returns the last column of a query's rows.
func (x *fixture) column(query string, args ...any) (values []string) {
	x.Helper()
	rows, err := x.config.DB.Query(query, args...)
	x.check(err)
	defer rows.Close()
	for names, _ := rows.Columns(); rows.Next(); {
		row, err := scanValues(rows.Scan, len(names))
		x.check(err)
		values = append(values, fmt.Sprint(row[len(row)-1]))
	}
	x.check(rows.Err())
	return values
}

func (x *fixture) equal(got []string, want string) {
	x.Helper()
	if strings.Join(got, " ") != want {
		x.Errorf("got %v, want [%s]", got, want)
	}
}

// fill creates the table with pay = 10 * id.
func (x *fixture) fill(rows int) {
	x.exec("CREATE TABLE staff (id integer PRIMARY KEY, pay bigint, note text)")
	x.exec(fmt.Sprintf("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < %d) INSERT INTO staff SELECT i, 10*i, NULL FROM n", rows))
}

func (x *fixture) encrypt(column string, kind Type, index Index) *Table {
	x.Helper()
	x.check(errorOf(Encrypt(x.Context(), x.config, Migration{Column: column, Type: kind, Index: index, AcceptLeakage: true, DropPlaintext: true})))
	return x.open()
}

func (x *fixture) open() *Table {
	x.Helper()
	table, err := Open(x.Context(), x.config)
	x.check(err)
	return table
}

func (x *fixture) selected(table *Table, column string, query Query) (values []string) {
	x.Helper()
	query.Columns = []string{column}
	result, err := table.Select(x.Context(), query)
	x.check(err)
	for _, row := range result.Rows {
		values = append(values, fmt.Sprint(row[column]))
	}
	return values
}

func where(column string, op Op, value any) Query {
	return Query{Where: []Condition{{column, op, value}}, OrderBy: column}
}

func (x *fixture) skipIfShort() {
	if testing.Short() {
		x.Skip("many rows")
	}
}
