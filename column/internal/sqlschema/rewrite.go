package sqlschema

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tae/tae/internal/base/lazyregexp"
	"github.com/tae/tae/internal/sql/sqltable"
)

// successor returns the column that takes the place of a removed one outside an index.
func (p *Plan) successor(column string) string {
	if strings.EqualFold(column, p.From.Value) {
		return p.To.Value
	}
	return p.To.Token
}

// moveNullTests renames the removed columns in place, and reports whether the expression
// only tests them for NULL.
func (p *Plan) moveNullTests(s tokens) bool {
	for _, at := range s.mentions(p.removed...) {
		if rest := s[at+1:]; !rest.startsWith("is", "null") && !rest.startsWith("is", "not", "null") {
			return false
		}
		s[at].text = sqltable.Quote(p.successor(s[at].name()))
	}
	return true
}

// movableTerm matches the index terms that a token can replace, as written by shape.
var movableTerm = lazyregexp.New(`^( lower| upper)? @( :: text)?( collate (nocase|binary|c))?( \w+_ops)?( asc| desc)?( nulls \w+)?$`)

// shape writes a term in lowercase, without quotes or parentheses, and with @ for the column.
func shape(term tokens, column int) (text string) {
	for i, t := range term {
		if i == column {
			text += " @"
		} else if !t.is("(", ")") {
			text += " " + strings.ToLower(t.name())
		}
	}
	return text
}

// moveIndex rewrites an index or unique constraint in place for the new token column.
func (p *Plan) moveIndex(o Object, index list) (caseless, movable bool) {
	if index.head.startsWith("using") && !index.head.at(1).is("btree") && p.From.plaintext() {
		return false, false
	}
	for i, term := range index.items {
		mentions := term.mentions(p.removed...)
		if len(mentions) == 0 {
			continue
		}
		parts := movableTerm().FindStringSubmatch(shape(term, mentions[0]))
		if parts == nil {
			return false, false
		}
		caseless, movable = caseless || parts[1] != "" || parts[4] == "nocase", true
		p.terms[o.Name]++ // SQLite's constraints need no name
		id := fmt.Sprint(o.Name, "#", p.terms[o.Name])
		if len(term) > 1 {
			p.Saved.Terms[id] = strings.TrimSpace(term.String())
		}
		index.items[i] = tokens{{space: term[0].space, text: cmp.Or(p.Restore.Terms[id], sqltable.Quote(p.To.Token))}}
	}
	movable = movable || len(index.tail.mentions(p.removed...)) > 0
	return caseless, movable && p.moveNullTests(index.tail)
}

// moveView rewrites a view that merely selects the column, and blocks the change for any
// other. The view's column is renamed too, so that nobody mistakes ciphertext for a value.
func (p *Plan) moveView(object, definition string) (rewritten string, ok bool) {
	s := p.tokenize(definition)
	mentions := s.mentions(p.removed...)
	if len(mentions) != 1 || !s.selectsOnly(mentions[0]) {
		p.Add(Blocked, object, "does more with the column than select it under its own name; change or drop it first")
		return "", false
	}
	column := &s[mentions[0]]
	successor := p.successor(column.name())
	p.Add(Warning, object, "will have the column %q in place of %q", successor, column.name())
	column.text, p.Bare = sqltable.Quote(successor), false
	return s.String(), true
}

// selectsOnly reports whether the column at a position is a whole item of the outermost
// select list, in a query that does not compare such items.
func (s tokens) selectsOnly(at int) bool {
	for i, t := range s {
		ordinal := i > at && s.at(i-1).is("by", ",") && strings.Trim(t.text, "0123456789") == ""
		if t.depth == 0 && (ordinal || t.is("distinct", "union", "intersect", "except")) {
			return false
		}
	}
	start, list := at, s.find("select")
	for s.at(start - 1).is(".") {
		start -= 2
	}
	return s[at].depth == 0 && 0 <= list && at < s.find("from") && s.at(start-1).is("select", ",") && s.at(at+1).is(",", "from") &&
		!slices.ContainsFunc(s[:list], func(t token) bool { return t.is("(") })
}
