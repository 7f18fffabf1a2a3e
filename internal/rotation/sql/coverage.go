package sql

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"slices"

	"github.com/tae/tae/internal/rotation"
	"github.com/tae/tae/internal/sql/sqltable"
	"github.com/tae/tae/protocol"
)

// An encryptedColumn is one that a catalog of package column lists.
type encryptedColumn struct {
	table  sqltable.Relation
	name   string            // as the application knows it, without sqltable.ValueSuffix
	keyset protocol.KeysetID // in the header of its index key, or zero if that cannot be read
}

func (e encryptedColumn) mayBelongTo(keysetID string) bool {
	return keysetID == "" || e.keyset == protocol.KeysetID{} || e.keyset.String() == keysetID
}

func (e encryptedColumn) String() string {
	return e.table.Label() + "." + e.name + sqltable.ValueSuffix
}

// nameOmissions reports the other encrypted columns that the catalogs of all schemas list.
func (c *column) nameOmissions(ctx context.Context, p *rotation.Pass) error {
	p.NeverCovered("all other columns; omit --table and --column to cover the database")
	if c.untraced != nil {
		p.NotCovered("copies: " + c.untraced.Error())
	}
	all, err := c.relations(ctx, c.values.Table().Dialect)
	c.omitted = nil
	for _, r := range all {
		if r.Name != sqltable.CatalogTable {
			continue
		}
		var listed []encryptedColumn
		switch err := c.options.Retry(ctx, func(ctx context.Context) (err error) {
			listed, err = c.readCatalog(ctx, r)
			return err
		}); {
		case sqltable.Transient(err):
			return err
		case err != nil:
			p.NotCovered(fmt.Sprintf("the encrypted columns in %s, which cannot be read: %v", r.Label(), err))
		}
		for _, e := range listed {
			c.listed = c.listed || e.String() == c.covered()[0]
			if !slices.Contains(c.covered(), e.String()) {
				c.omitted = append(c.omitted, e)
				p.OmitColumn(e.String(), e.keyset)
			}
		}
	}
	return err
}

// covered returns the column's own name, followed by those of its copies.
func (c *column) covered() (names []string) {
	own, _ := c.values.Table().Column(c.settings.Column) // openColumn has found it
	for _, part := range append([]sqltable.Copy{{Table: c.values.Table(), Columns: []sqltable.Column{own}}}, c.copies...) {
		for _, column := range part.Columns {
			names = append(names, part.Table.Label()+"."+column.Name)
		}
	}
	return names
}

func (c *column) readCatalog(ctx context.Context, r sqltable.Relation) (all []encryptedColumn, err error) {
	catalog, err := r.Describe(ctx, c.db, c.values.Table().Dialect)
	if err != nil {
		return nil, err
	}
	key := "NULL"
	if column, err := catalog.Column(sqltable.CatalogKey); err == nil && !column.Denied {
		key = column.Read()
	}
	err = sqltable.Each(ctx, c.db, func(rows *sql.Rows) error {
		e := encryptedColumn{table: sqltable.Relation{Schema: r.Schema}}
		var indexKey []byte
		err := rows.Scan(&e.table.Name, &e.name, &indexKey)
		if h, _, err := protocol.ParseHeader(indexKey); err == nil {
			e.keyset = h.Keyset
		}
		all = append(all, e)
		return err
	}, "SELECT table_name, column_name, "+key+" FROM "+catalog.From()+" ORDER BY 1, 2")
	return all, err
}

// A Coverage says which part of which database a target covers. The zero value covers nothing.
type Coverage struct {
	database string
	whole    bool // except for what the user has excluded
	columns  []string
	omitted  []encryptedColumn
}

// CoverageOf returns the coverage of a target of any kind, after a pass over it.
func CoverageOf(ctx context.Context, t rotation.Target) Coverage {
	switch t := t.(type) {
	case *database:
		return Coverage{database: t.identify(ctx, t.dialect), whole: true}
	case *column:
		return Coverage{database: t.identify(ctx, t.values.Table().Dialect), columns: t.covered(), omitted: t.omitted}
	}
	return Coverage{}
}

// identify tells databases apart, whatever their URLs are.
func (c connection) identify(ctx context.Context, d sqltable.Dialect) string {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(c.options.Timeout, sqltable.DefaultTimeout))
	defer cancel()
	return cmp.Or(sqltable.Identify(ctx, c.db, d), c.settings.DB)
}

// Gaps returns the encrypted columns that the target knows of and that none of all covers, except
// those of other keysets than the one with this ID, if it is not "", and those that match a pattern of
// Source.Exclude.
func (c Coverage) Gaps(keyset string, all []Coverage, exclude []string) (names []string, err error) {
	excluded, err := parseExclusions(exclude)
	for _, e := range c.omitted {
		covers := func(other Coverage) bool {
			return other.database == c.database && (other.whole || slices.Contains(other.columns, e.String()))
		}
		named := func(column string) bool { return excluded.match(e.table, column) }
		if e.mayBelongTo(keyset) && !slices.ContainsFunc(all, covers) &&
			!slices.ContainsFunc([]string{"", e.name, e.name + sqltable.ValueSuffix}, named) {
			names = append(names, e.String())
		}
	}
	return names, err
}
