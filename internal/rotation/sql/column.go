package sql

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/tae/tae/internal/rotation"
	"github.com/tae/tae/internal/sqlcells"
	"github.com/tae/tae/internal/sqltable"
)

// A column is the target of one column and the index keys beside it. Nobody would think of
// naming those, and without them no encrypted column can be searched.
type column struct {
	connection
	values *sqlcells.Store
	keys   *sqlcells.Store // may be nil
}

func openColumn(ctx context.Context, conn connection) (c *column, err error) {
	c = &column{connection: conn}
	c.values, err = sqlcells.Column(ctx, c.db, c.settings.Table, c.settings.Key, c.settings.Column, c.options)
	if err == nil && c.options.After == "" { // the first range covers the index keys
		c.keys, err = c.values.IndexKeys(ctx)
	}
	return c, err
}

func (c *column) String() string {
	return fmt.Sprintf("%s.%s in %s", c.settings.Table, c.settings.Column, c.settings.DB)
}

func (c *column) Walk(ctx context.Context, p *rotation.Pass) error {
	if c.options.After+c.options.Through == "" {
		if err := c.nameOmissions(ctx, p); err != nil {
			return err
		}
	}
	severalKeysets := c.values.Table().Name == sqltable.CatalogTable
	switch err := rotate(ctx, p, c.values, rotation.Store{Terse: true, Mixed: severalKeysets}); {
	case err != nil || c.keys == nil:
		return err
	case p.Reencrypting():
		p.NotExamined(sqltable.CatalogTable, "index keys, which are rotated only without --reencrypt")
		return nil
	}
	return rotate(ctx, p, c.keys, rotation.Store{Prefix: "index key ", Dependent: indexKeys})
}

func (c *column) Divide(ctx context.Context, p *rotation.Pass, size int, add func(rotation.Range) error) error {
	if err := c.nameOmissions(ctx, p); err != nil {
		return err
	}
	bounds, err := split(ctx, c.values, size)
	if err != nil {
		return err
	}
	return rotation.AddRanges(add, Kind, c.settings, bounds)
}

// nameOmissions reports the other encrypted columns that the catalogs of all schemas list.
func (c *column) nameOmissions(ctx context.Context, p *rotation.Pass) error {
	p.NeverCovered("all other columns; omit --table and --column to cover the database")
	all, err := c.relations(ctx, c.values.Table().Dialect)
	for _, r := range all {
		if r.Name != sqltable.CatalogTable {
			continue
		}
		var others []string
		switch err := c.options.Retry(ctx, func(ctx context.Context) (err error) {
			others, err = c.othersIn(ctx, r)
			return err
		}); {
		case sqltable.Transient(err):
			return err
		case err != nil:
			p.NotCovered(fmt.Sprintf("the encrypted columns in %s, which cannot be read: %v", r.Label(), err))
		}
		for _, name := range others {
			p.NotCovered("encrypted column " + name)
		}
	}
	return err
}

func (c *column) othersIn(ctx context.Context, r sqltable.Relation) (names []string, err error) {
	table := c.values.Table()
	own, err := table.Column(c.settings.Column)
	if err != nil {
		return nil, err
	}
	catalog, err := r.Describe(ctx, c.db, table.Dialect)
	if err != nil {
		return nil, err
	}
	err = sqltable.Each(ctx, c.db, func(rows *sql.Rows) error {
		listed, name := sqltable.Relation{Schema: r.Schema}, ""
		err := rows.Scan(&listed.Name, &name)
		if name += sqltable.ValueSuffix; listed.Label() != table.Label() || name != own.Name {
			names = append(names, listed.Label()+"."+name)
		}
		return err
	}, "SELECT table_name, column_name FROM "+catalog.SQL+" ORDER BY 1, 2")
	return names, err
}
