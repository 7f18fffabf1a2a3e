package sqlschema

import (
	"cmp"
	"context"
	"database/sql"
	"slices"
	"strings"

	"github.com/tae/tae/internal/sql/sqltable"
)

// PostgreSQL records no dependencies for the bodies of functions, so they are searched.
const postgresFunctions = withFamily + `
SELECT DISTINCT p.oid::regprocedure::text, proname, pg_get_function_arguments(p.oid), prosrc, coalesce(tgname, ''), coalesce(replace(encode(tgargs, 'escape'), '\000', ' '), ''),
	coalesce(tgrelid IN (SELECT id FROM family), false), coalesce(tgnewtable, tgoldtable) IS NOT NULL,
	coalesce(tgtype & 3 = 3 AND tgtype & 20 <> 0, false), coalesce(tgtype & 16 <> 0, false),
	coalesce((SELECT min(pg_describe_object(classid, objid, objsubid)) FROM pg_depend WHERE refclassid = p.tableoid AND refobjid = p.oid
		AND classid::regclass::text IN ('pg_policy', 'pg_constraint', 'pg_attrdef', 'pg_class')), '')
FROM pg_proc p LEFT JOIN pg_trigger ON tgfoid = p.oid AND NOT tgisinternal AND tgenabled <> 'D'
WHERE tgrelid IN (SELECT id FROM family)
	OR pronamespace::regnamespace::text NOT IN ('pg_catalog', 'information_schema')
ORDER BY 1, 5`

// A function is user-defined or is called by one of the table's triggers.
type function struct {
	signature, name    string
	parameters, body   string
	caller             string // an object, other than its own trigger, for which the database runs it
	trigger, arguments string
	onTable            bool // it runs for a trigger of the table
	transitionTable    bool
	beforeWrite        bool // its trigger runs before each row is inserted or updated
	onUpdate           bool
}

func readFunctions(ctx context.Context, tx *sql.Tx, t *sqltable.Table) ([]function, error) {
	all, err := collect(ctx, tx, func(f *function) []any {
		return []any{&f.signature, &f.name, &f.parameters, &f.body, &f.trigger, &f.arguments, &f.onTable, &f.transitionTable, &f.beforeWrite, &f.onUpdate, &f.caller}
	}, postgresFunctions, t.SQL)
	return slices.DeleteFunc(all, func(f function) bool { return supporting().MatchString(f.trigger) }), err
}

func (f function) String() string {
	if f.caller != "" {
		return "function " + f.signature + ", called by " + f.caller
	}
	if f.trigger == "" {
		return "function " + f.signature
	}
	return "trigger " + sqltable.Quote(f.trigger) + " (function " + f.signature + ")"
}

// automatic reports whether ordinary reads or writes run the function.
func (f function) automatic() bool { return f.trigger != "" || f.caller != "" }

// traceCalls marks the functions that automatic ones call, at any depth. It does not tell
// overloads or schemas apart.
func traceCalls(functions []function) {
	var pending []*function
	named := map[string][]*function{}
	for i := range functions {
		f, name := &functions[i], strings.ToLower(functions[i].name)
		if f.trigger == "" {
			named[name] = append(named[name], f)
		}
		if f.automatic() {
			pending = append(pending, f)
		}
	}
	for ; len(pending) > 0; pending = pending[1:] {
		f, body := pending[0], tokenize(sqltable.Postgres, pending[0].body)
		for i, t := range body {
			for _, callee := range named[strings.ToLower(t.name())] {
				if body.at(i+1).is("(") && (!callee.automatic() || f.onTable && (!callee.onTable || f.onUpdate && !callee.onUpdate)) {
					callee.beforeWrite, callee.onUpdate = callee.beforeWrite || f.beforeWrite, f.onTable && f.onUpdate
					callee.caller, callee.onTable = cmp.Or(f.caller, f.String()), f.onTable
					pending = append(pending, callee)
				}
			}
		}
	}
}

func (p *postgresPlan) inspectFunctions(ctx context.Context, tx *sql.Tx) error {
	functions, err := readFunctions(ctx, tx, p.Table)
	traceCalls(functions)
	for _, f := range functions {
		switch {
		case f.automatic() && f.uses(p.Table.Name, p.removed):
			p.block(f.String())
		case containsWord(f.body, p.removed...) && (f.onTable || containsWord(f.parameters+" "+f.body, p.Table.Name)):
			p.Add(Warning, f.String(), "contains the column's name, and will fail if it uses the column")
		case p.From.plaintext() && f.onTable && f.trigger != "" && f.passesRows():
			p.Add(Warning, f.String(), "uses whole rows, which will have %q in place of %q; the copies that it has made keep the plaintext", p.To.Value, p.From.Value)
		}
	}
	return err
}

// rowVariables returns the names under which the function sees rows of the table.
func (f function) rowVariables(table string) (names []string) {
	if f.onTable {
		names = []string{"new", "old"}
	}
	s := tokenize(sqltable.Postgres, f.parameters+";"+f.body)
	for i, t := range s {
		switch {
		case strings.EqualFold(t.name(), table) && s.at(i+1).is(",", ";", "%"): // r staff%ROWTYPE
			names = append(names, s.at(i-1).text)
		case f.onTable && t.is("new", "old") && s.at(i-1).is("=") && s.at(i+1).is(";"): // r := NEW
			if s.at(i - 2).is(":") {
				i--
			}
			names = append(names, s.at(i-2).text)
		}
	}
	return names
}

// uses reports whether the function refers to one of the columns.
func (f function) uses(table string, columns []string) bool {
	if f.onTable && containsWord(f.arguments, columns...) {
		return true
	}
	rows := f.rowVariables(table)
	for body := tokenize(sqltable.Postgres, f.body); len(body) > 0; {
		end := slices.IndexFunc(body, func(t token) bool { return t.is(";") }) + 1
		if end == 0 {
			end = len(body)
		}
		statement := body[:end]
		readsTable := f.onTable && f.transitionTable || slices.ContainsFunc(statement, func(t token) bool { return strings.EqualFold(t.name(), table) })
		for _, at := range statement.mentions(columns...) {
			var row token
			if statement.at(at - 1).is(".") {
				row = statement.at(at - 2)
			}
			if row.text != "" && row.is(rows...) || readsTable && !row.is("new", "old") {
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
