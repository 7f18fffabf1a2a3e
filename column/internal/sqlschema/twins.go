package sqlschema

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/tae/tae/internal/sql/sqltable"
)

// maxTwins is the most pairs of rows that are named for one constraint.
const maxTwins = 10

// A Unique is a unique constraint or index of a plaintext column that will begin to ignore case.
type Unique struct {
	object  string
	on      string   // as Object.On
	others  []string // its terms other than the column
	applies []string // conditions for the rows that it compares
}

// readUnique takes a constraint or an index before it is rewritten.
func (p *Plan) readUnique(o Object) Unique {
	definition := p.tokenize(o.SQL)
	index := definition.list()
	u := Unique{object: o.String(), on: o.On}

	for _, term := range index.items {
		if len(term.mentions(p.removed...)) > 0 {
			continue
		}
		compared := comparedPart(p.Table.Dialect, term).String()
		u.others = append(u.others, compared)
		if definition.find("nulls", "not", "distinct") < 0 {
			u.applies = append(u.applies, "("+compared+") IS NOT NULL")
		}
	}
	if at := index.tail.find("where"); at >= 0 {
		u.applies = append(u.applies, "("+index.tail[at+1:].String()+")")
	}
	return u
}

// comparedPart returns the term of an index without its direction and operator class.
func comparedPart(dialect sqltable.Dialect, term tokens) tokens {
	if dialect == sqltable.SQLite {
		if len(term) > 1 && term[len(term)-1].is("asc", "desc") {
			return term[:len(term)-1]
		}
		return term
	}

	// PostgreSQL prints a name, a call or an expression in parentheses, and then any collation.
	afterName := func(at int) int {
		for term.at(at + 1).is(".") {
			at += 2
		}
		return min(at+1, len(term))
	}
	end := 0
	if !term.startsWith("(") {
		end = afterName(0)
	}
	if term.at(end).is("(") {
		end += term[end:].find(")") + 1
	}
	if term.at(end).is("collate") {
		end = afterName(end + 1)
	}
	return term[:end]
}

// Lowercase returns a column in lowercase, as far as the database knows its letters. SQLite and
// PostgreSQL's locale C know only those of ASCII.
func Lowercase(dialect sqltable.Dialect, column string) string {
	if dialect == sqltable.SQLite {
		return "lower(" + sqltable.Quote(column) + ")"
	}
	return "lower(" + sqltable.Quote(column) + `::text COLLATE "default")`
}

// Twins warns of the rows that will violate the constraint once it ignores case. folded is an
// expression that is equal for values that differ only in case.
func (u Unique) Twins(ctx context.Context, tx *sql.Tx, t *sqltable.Table, folded string) (found Findings, err error) {
	keys := len(t.Key)
	var total int64
	scan := func(rows *sql.Rows) error {
		pair := make(sqltable.Key, 2*keys)
		targets := []any{&total}
		for i := range pair {
			targets = append(targets, &pair[i])
		}
		if err := rows.Scan(targets...); err != nil {
			return err
		}
		found.Add(Warning, fmt.Sprintf("rows %s and %s", pair[:keys], pair[keys:]),
			"differ only in case, so %s will block the drop; change or delete one of them", u.object)
		return nil
	}
	if err := InSchema(ctx, tx, t, func() error { return sqltable.Each(ctx, tx, scan, u.twinsQuery(t, folded)) }); err != nil {
		return nil, fmt.Errorf("looking for rows that %s will reject: %w", u.object, err)
	}

	if total > maxTwins {
		found.Add(Warning, fmt.Sprint(total-maxTwins, " more rows"), "differ from another only in case, so %s will block the drop", u.object)
	}
	return found, nil
}

// twinsQuery selects the number of pairs, the key of the first row of a group, and that of a later
// one. The table has no alias, since the condition of an index in SQLite may name it.
func (u Unique) twinsQuery(t *sqltable.Table, folded string) string {
	var selected, firsts, laters, order []string
	for i, c := range t.Key {
		name := sqltable.Quote(c.Name)
		read := strings.Replace(c.Read(), c.Ref(), name, 1)
		selected = append(selected, fmt.Sprintf("first_value(%s) OVER w AS tae_first%d, %[1]s AS tae_later%[2]d", read, i))
		firsts = append(firsts, fmt.Sprint("tae_first", i))
		laters = append(laters, fmt.Sprint("tae_later", i))
		order = append(order, name)
	}

	list := func(items ...[]string) string { return strings.Join(slices.Concat(items...), ", ") }
	conditions := strings.Join(slices.Concat(u.applies, []string{folded + " IS NOT NULL"}), " AND ")
	ranked := fmt.Sprintf("SELECT %s, row_number() OVER w AS tae_rank FROM %s WHERE %s WINDOW w AS (PARTITION BY %s ORDER BY %s)",
		list(selected), cmp.Or(u.on, t.SQL), conditions, list(u.others, []string{folded}), list(order))
	return fmt.Sprintf("SELECT count(*) OVER (), %s FROM (%s) ranked WHERE tae_rank > 1 ORDER BY %s LIMIT %d",
		list(firsts, laters), ranked, list(laters), maxTwins)
}
