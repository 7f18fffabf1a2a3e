package sqlschema

import (
	"context"
	"database/sql"
	"slices"
	"strings"

	"github.com/tae/tae/internal/sqltable"
)

// PostgreSQL records no dependencies for the bodies of functions, so they are searched.
const postgresFunctions = withFamily + `
SELECT DISTINCT p.oid::regprocedure::text, prosrc, coalesce(tgname, ''), coalesce(replace(encode(tgargs, 'escape'), '\000', ' '), ''),
	coalesce(tgrelid IN (SELECT id FROM family), false), coalesce(tgnewtable, tgoldtable) IS NOT NULL
FROM pg_proc p LEFT JOIN pg_trigger ON tgfoid = p.oid AND NOT tgisinternal AND tgenabled <> 'D'
WHERE tgrelid IN (SELECT id FROM family)
	OR pronamespace::regnamespace::text NOT IN ('pg_catalog', 'information_schema') AND strpos(lower(prosrc), lower($2)) > 0
ORDER BY 1, 3`

// A function names the table or is called by one of its triggers.
type function struct {
	name, body         string
	trigger, arguments string
	onTable            bool // the trigger belongs to the table
	transitionTable    bool
}

func readFunctions(ctx context.Context, tx *sql.Tx, t *sqltable.Table) ([]function, error) {
	all, err := collect(ctx, tx, func(f *function) []any {
		return []any{&f.name, &f.body, &f.trigger, &f.arguments, &f.onTable, &f.transitionTable}
	}, postgresFunctions, t.SQL, t.Name)
	return slices.DeleteFunc(all, func(f function) bool { return supporting.MatchString(f.trigger) }), err
}

func (f function) String() string {
	if f.trigger == "" {
		return "function " + f.name
	}
	return "trigger " + sqltable.Quote(f.trigger) + " (function " + f.name + ")"
}

func (p *postgresPlan) inspectFunctions(ctx context.Context, tx *sql.Tx) error {
	functions, err := readFunctions(ctx, tx, p.Table)
	for _, f := range functions {
		switch {
		case f.trigger != "" && f.uses(p.Table.Name, p.removed):
			p.block(f.String())
		case containsWord(f.body, p.removed...) && (f.onTable || containsWord(f.body, p.Table.Name)):
			p.Add(Warning, f.String(), "contains the column's name, and will fail if it uses the column")
		}
	}
	return err
}

// uses reports whether a trigger function refers to one of the columns.
func (f function) uses(table string, columns []string) bool {
	if f.onTable && containsWord(f.arguments, columns...) {
		return true
	}
	for body := tokenize(sqltable.Postgres, f.body); len(body) > 0; {
		end := slices.IndexFunc(body, func(t token) bool { return t.is(";") }) + 1
		if end == 0 {
			end = len(body)
		}
		statement := body[:end]
		readsTable := f.onTable && f.transitionTable || slices.ContainsFunc(statement, func(t token) bool { return strings.EqualFold(t.name(), table) })
		for _, at := range statement.mentions(columns...) {
			if ofRow := statement.at(at-1).is(".") && statement.at(at-2).is("new", "old"); ofRow && f.onTable || !ofRow && readsTable {
				return true
			}
		}
		body = body[end:]
	}
	return false
}

// copiesRows reports whether the function inserts all columns of a row by position, as in
// INSERT INTO history SELECT now(), NEW.*
func (f function) copiesRows() bool {
	body, list := tokenize(sqltable.Postgres, f.body), -1 // the depth of the inserted values
	for i, t := range body {
		switch {
		case t.is(";"):
			list = -1
		case body[i:].startsWith("insert", "into"):
			list = t.depth
		case t.is("values") && t.depth == list:
			list++
		case t.is("*") && t.depth == list && body.at(i-1).is(".", ",", "select") &&
			(f.transitionTable || body.at(i-2).is("new", "old") || body.at(i-2).is(")") && body.at(i-3).is("new", "old")):
			return true
		}
	}
	return false
}
