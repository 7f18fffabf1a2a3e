package sqlschema

import (
	"context"
	"database/sql"
	"slices"
	"strings"

	"github.com/tae/tae/internal/sql/sqltable"
)

const keyRemedy = "choose another Config.Key"

// surveyKeyWrites finds the triggers that write a column of the key, to which every cell is bound.
func (f *Findings) surveyKeyWrites(ctx context.Context, tx *sql.Tx, t *sqltable.Table) error {
	if t.Dialect == sqltable.SQLite {
		all, err := objects(ctx, tx, sqliteObjects)
		for _, o := range all {
			s := tokenize(t.Dialect, o.SQL)
			onInsert := strings.EqualFold(o.On, t.Name) && s.find("insert", "on") > 0
			for _, key := range t.Key {
				if o.Kind == "trigger" && s.updates(t.Name, key.Name) {
					f.addKeyWrite("trigger "+sqltable.Quote(o.Name), key.Name, onInsert)
				}
			}
		}
		return err
	}
	functions, err := readFunctions(ctx, tx, t)
	traceCalls(functions)
	for _, function := range functions {
		for _, key := range t.Key {
			if function.automatic() && function.writes(t.Name, key.Name) {
				f.addKeyWrite(function.String(), key.Name, function.onTable && !function.onUpdate)
			}
		}
	}
	return err
}

// addKeyWrite only warns of an insert trigger, which usually supplies a key where there is none.
func (f *Findings) addKeyWrite(object, key string, onInsert bool) {
	if onInsert {
		f.Add(Warning, object, "sets key column %q; a row whose key it replaces will not decrypt", key)
		return
	}
	f.Add(Blocked, object, "changes key column %q, after which the row would not decrypt; change or drop it, or "+keyRemedy, key)
}

// writes reports whether the function can change a column of the table.
func (f function) writes(table, column string) bool {
	body := tokenize(sqltable.Postgres, f.body)
	if body.updates(table, column) {
		return true
	}
	if !f.onTable || !f.beforeWrite {
		return false
	}
	// A generic function takes the column's name as an argument: one in C, such as moddatetime,
	// as its first. One in PL/pgSQL must rebuild the row from JSON or hstore.
	first, _, _ := strings.Cut(f.arguments, " ")
	rebuilds := strings.Contains(strings.ToLower(f.body), "populate_record") || strings.Contains(f.body, "#=")
	if len(body) == 1 && first == column || rebuilds && containsWord(f.arguments, column) {
		return true
	}
	rows := slices.DeleteFunc(f.rowVariables(table), func(name string) bool { return name == "old" })
	return slices.ContainsFunc(body.mentions(column), func(at int) bool {
		return body.at(at-1).is(".") && body.at(at-2).is(rows...) && body.assigns(at-2)
	})
}

// assigns reports whether the field that begins at a position of PL/pgSQL, as NEW.id does, is a
// target of an assignment or of INTO. Setting it to its old value does not count.
func (s tokens) assigns(at int) bool {
	value := at + 3
	if s.at(value).is(":") {
		value++
	}
	if s.at(value).is("=") && s.at(at-1).is(";", "begin", "then", "else", "loop") {
		return !s[value+1:].startsWith("old", ".", s[at+2].text, ";")
	}
	for s.at(at - 1).is(",") { // to the first target
		if at -= 2; s.at(at - 1).is(".") {
			at -= 2
		}
	}
	return s.at(at-1).is("into", "strict")
}

// updates reports whether s has an UPDATE of the table that sets the column.
func (s tokens) updates(table, column string) bool {
	for i, t := range s {
		if !t.is("update") {
			continue
		}
		statement := s[i:]
		set := slices.IndexFunc(statement, func(t token) bool { return t.is("set", ";", "on") })
		if set < 0 || !statement[set].is("set") || len(statement[:set].mentions(table)) == 0 {
			continue
		}
		target := true
		for _, word := range statement[set+1:] {
			top := word.depth == t.depth
			if word.depth < t.depth || top && word.is(";", "where", "returning") {
				break
			}
			if top && word.is(",", "=") {
				target = word.is(",")
			} else if target && strings.EqualFold(word.name(), column) {
				return true
			}
		}
	}
	return false
}
