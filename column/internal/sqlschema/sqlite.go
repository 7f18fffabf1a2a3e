package sqlschema

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/tae/tae/internal/sql/sqltable"
)

// SQLite records no dependencies, but renaming a column rewrites every reference to it. So
// a rehearsed rename to this name finds them.
const marker = "tae_inspected_column"

const sqliteObjects = "SELECT type, name, tbl_name, sql FROM sqlite_master WHERE sql IS NOT NULL ORDER BY rowid"

type sqlitePlan struct {
	*Plan
	definition list // of the table, with nil for removed items
	rebuild    bool // DROP COLUMN is not enough
}

// readDefinition splits CREATE TABLE. The columns come first, in the order of t.Columns.
func readDefinition(ctx context.Context, q sqltable.Querier, t *sqltable.Table) (list, error) {
	var text string
	if err := q.QueryRowContext(ctx, "SELECT sql FROM sqlite_master WHERE type = 'table' AND name = $1", t.Name).Scan(&text); err != nil {
		return list{}, err
	}
	definition := tokenize(sqltable.SQLite, text).list()
	if !definition.head.startsWith("create", "table") || len(definition.items) < len(t.Columns) {
		return list{}, fmt.Errorf("%s is not an ordinary table", t.SQL)
	}
	return definition, nil
}

func collation(column tokens) string {
	if at := column.find("collate"); at > 0 {
		return strings.ToLower(strings.Trim(column.at(at+1).name(), "'"))
	}
	return "binary"
}

func (p *sqlitePlan) inspect(ctx context.Context, tx *sql.Tx) (err error) {
	p.apply = p.replace
	if p.definition, err = readDefinition(ctx, tx, p.Table); err != nil {
		return err
	}
	all, err := objects(ctx, tx, sqliteObjects)
	if err != nil {
		return err
	}
	var marked []Object
	err = rehearse(ctx, tx, func() (err error) {
		for i, column := range p.removed {
			_, err := tx.ExecContext(ctx, fmt.Sprintf("ALTER TABLE %s RENAME COLUMN %s TO %s%d", p.Table.SQL, sqltable.Quote(column), marker, i))
			if err != nil && strings.Contains(err.Error(), "error in ") {
				p.Add(Blocked, "schema", "would be invalid without the column (%v); change or drop that object first", err)
			} else if err != nil {
				return err
			}
		}
		marked, err = objects(ctx, tx, sqliteObjects)
		return err
	})
	if err != nil {
		return err
	}
	for i, o := range all {
		if o.Kind == "table" && o.Name == p.Table.Name {
			p.inspectTable(p.tokenize(marked[i].SQL).list())
		} else if !supporting().MatchString(o.Name) {
			hasTriggers := slices.ContainsFunc(all, func(t Object) bool { return t.Kind == "trigger" && strings.EqualFold(t.On, o.Name) })
			p.inspectObject(Object{Kind: o.Kind, Name: o.Name, SQL: o.SQL}, strings.Contains(marked[i].SQL, marker), hasTriggers)
		}
	}
	if !p.From.plaintext() {
		return nil
	}
	defaults, err := texts(ctx, tx, "SELECT dflt_value FROM pragma_table_info($1) WHERE name = $2 AND upper(dflt_value) <> 'NULL'", p.Table.Name, p.From.Value)
	if len(defaults) > 0 {
		p.saveDefault(defaults[0], p.Table.Columns[position(p.Table, p.From.Value)].NotNull)
	}
	return err
}

func (p *sqlitePlan) inspectObject(o Object, dependent, hasTriggers bool) {
	switch s := p.tokenize(o.SQL); {
	case s.startsWith("create", "virtual") && containsWord(o.SQL, p.Table.Name) && containsWord(o.SQL, p.removed...):
		p.block("virtual " + o.String())
	case !dependent:
		if o.Kind == "view" && len(s.mentions(p.Table.Name)) > 0 && s.find("*") > 0 {
			p.Add(Warning, o.String(), "selects *, so its columns change with those of the table")
		}
	case o.Kind == "table":
		p.block("foreign key of " + o.String())
	case o.Kind == "view" && !hasTriggers:
		if view, ok := p.moveView(o.String(), o.SQL); ok {
			p.before, p.after = append(p.before, "DROP VIEW "+sqltable.Quote(o.Name)), append(p.after, view)
		}
	case o.Kind == kindIndex:
		if o.SQL = s[max(0, s.find("(")):].String(); s.at(1).is("unique") {
			o.Kind = kindUniqueIndex
		}
		p.before = append(p.before, "DROP INDEX "+sqltable.Quote(o.Name))
		p.decide(o)
	default:
		p.block(o.String())
	}
}

func (p *sqlitePlan) inspectTable(marked list) {
	items, columns := p.definition.items, p.Table.Columns
	if at := position(p.Table, p.To.Value); at >= 0 && p.Restore.Final != "" {
		items[at], p.rebuild = p.tokenize(" "+sqltable.Quote(p.To.Value)+" "+p.Restore.Final), true
	}
	for i, item := range items {
		switch {
		case !strings.Contains(marked.items[i].String(), marker):
			continue
		case i >= len(columns):
			p.decide(tableConstraint(item, marked.items[i]))
			p.rebuild = true
		case slices.Contains(p.removed, columns[i].Name):
			p.inspectColumn(columns[i], item)
		default:
			p.block("the definition of column " + sqltable.Quote(columns[i].Name))
		}
		items[i] = nil
	}
}

func tableConstraint(item, marked tokens) Object {
	o := Object{Kind: "constraint"}
	if item.startsWith("constraint") && len(item) > 2 {
		o.Name, item = item[1].name(), item[2:]
	}
	o.SQL = strings.TrimSpace(item.String())
	switch {
	case slices.ContainsFunc(item[1:], func(t token) bool { return t.is("primary", "unique", "check", "foreign") }): // commas are optional
	case item.startsWith("unique"):
		o.Kind = kindUnique
	case item.startsWith("check"):
		o.Kind = kindCheck
	case item.startsWith("foreign") && !strings.Contains(marked.list().tail.String(), marker):
		o.Kind = kindForeignKey
	}
	return o
}

func (p *sqlitePlan) inspectColumn(c sqltable.Column, item tokens) {
	of := " of column " + sqltable.Quote(c.Name)
	if item.find("primary") > 0 || item.find("as") > 0 {
		p.block("the primary key or generation expression" + of)
	}
	if item.find("not", "null") > 0 {
		p.moveClause(item, p.successor(c.Name), "NOT", "NULL")
	}
	if item.find("unique") > 0 && p.canBeUnique(Unique{object: "UNIQUE" + of}, false) {
		p.moveClause(item, p.To.Token, "UNIQUE")
	}
	for _, clause := range []string{"CHECK", "REFERENCES"} {
		if item.find(clause) > 0 {
			p.Add(Warning, clause+of, unenforced)
		}
	}
	if !p.From.plaintext() {
		return
	}
	if p.Saved.Type = strings.TrimSpace(item[1:].String()); !strings.EqualFold(p.Saved.Type, c.Type) {
		p.Saved.Type, p.Saved.Final, p.Bare = c.Type, p.Saved.Type, false
	}
	if name := collation(item); p.Text && name != "binary" && name != "nocase" {
		p.warnOfComparison("collation " + name)
	}
}

// moveClause appends a column constraint, with its conflict clause, to another column.
func (p *sqlitePlan) moveClause(item tokens, column string, words ...string) {
	clause := strings.Join(words, " ")
	p.moved(clause, column)
	if rest := item[item.find(words...)+len(words):]; rest.startsWith("on", "conflict") {
		clause += " ON CONFLICT " + rest.at(2).text
	}
	if at := position(p.Table, column); at >= 0 && p.definition.items[at].find(words...) < 0 {
		p.definition.items[at] = append(p.definition.items[at], token{space: " ", text: clause})
	}
	p.rebuild = true
}
