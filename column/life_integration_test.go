//go:build integration

package column

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/inputs"
	"github.com/tae/tae/internal/testing/sqltest"
)

func TestIntegrationLives(t *testing.T) {
	server := sqltest.StartPostgres(t)
	database := func(t *testing.T) string { return server.NewDatabase(t) + "&synchronous_commit=off" }
	runLives(t, database, startReader, startBehindViews)
}

// startReader starts a service that may only read, as on a standby. It is deployed with the application.
func startReader(l *life) (use func()) {
	db := l.openReadOnly()
	var table, deployedWith *Table
	return func() {
		if deployedWith != l.table {
			table = l.openOn(db)
			deployedWith = l.table
		}
		if table == nil {
			return
		}

		l.compare(table, Query{OrderBy: "id"}, func(Row) bool { return true })
		l.searchMail(table)
		if pay := l.columns[1]; pay.Index != POPE || pay.stage < dropped { // a search of a POPE index writes
			l.searchPay(table)
		}
	}
}

// StartAgent serves the routes for columns until the test ends, and returns their URL. The agent
// imports this package, so an external test file sets it.
var StartAgent func(*testing.T, *client.Client) string

// startBehindViews starts a Python application that sees only a schema of views. Like the tools that keep
// such schemas, it makes the views again after each migration.
func startBehindViews(l *life) (use func()) {
	inputs.Declare(l)
	url, _, _ := strings.Cut(l.url, "&")
	python := exec.CommandContext(l.Context(), "/usr/bin/python3", "-B", "testdata/behind_views.py", url) // Debian's, which has psycopg2
	python.Env = append(os.Environ(), "PYTHONPATH=../examples/columns", "VAULT_ADDR="+StartAgent(l.T, l.config.Client), "VAULT_TOKEN=unused")
	python.Stderr = l.Output()
	requests, err := python.StdinPipe()
	l.check(err)
	output, err := python.StdoutPipe()
	l.check(err)
	l.check(python.Start())
	l.Cleanup(func() { _ = python.Wait() }) // the end of the context has killed it
	responses := bufio.NewReader(output)

	return func() {
		mail := l.columns[0]
		if mail.stage < deployed {
			return
		}
		l.exec(fmt.Sprintf("CREATE SCHEMA api; CREATE VIEW api.%s AS TABLE %s; CREATE VIEW api.tae_columns AS TABLE %stae_columns",
			l.name, l.config.Table, l.namespace))
		defer l.exec("DROP SCHEMA api CASCADE")

		id := oneOf(l, l.ids()...)
		value := l.value(mail, 0) // never NULL
		l.check(json.NewEncoder(requests).Encode(map[string]any{"table": l.name, "renamed_from": l.boundName,
			"index_keyset": l.config.IndexKeyset.Name(), "migrating": mail.stage < finished, "id": id, "mail": value}))
		found, err := responses.ReadString('\n')
		l.check(err)
		l.same("the row behind the views", found, fmt.Sprintln(id, value))
		l.twin[id]["mail"] = value
	}
}
