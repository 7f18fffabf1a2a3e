package sql

import (
	"cmp"
	"context"

	"github.com/tae/tae/internal/rotation/place"
	"github.com/tae/tae/internal/sql/sqltable"
)

// Place implements place.Target.
func (d *database) Place(ctx context.Context) []string { return d.locate(ctx, d.dialect) }

// Place implements place.Target.
func (c *column) Place(ctx context.Context) []string {
	table := c.values.Table()
	database := c.locate(ctx, table.Dialect)
	if database == nil {
		return nil
	}
	own, _ := table.Column(c.settings.Column) // openColumn has found it
	return append(database, table.Schema, table.Name, own.Name)
}

// locate asks the database who it is, since the same URL may lead to another one.
func (c connection) locate(ctx context.Context, d sqltable.Dialect) []string {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(c.options.Timeout, sqltable.DefaultTimeout))
	defer cancel()
	id := sqltable.Identify(ctx, c.db, d)
	switch {
	case id == "":
		return nil
	case d == sqltable.SQLite:
		return place.OfPath(id, nil)
	case d != sqltable.MySQL:
		return []string{Kind, id}
	}
	// MySQL's id names only the server. Its UUID is new on an empty data directory; MariaDB has none.
	var database, uuid string
	const query = `SELECT coalesce(database(), '')`
	if c.db.QueryRowContext(ctx, query).Scan(&database) != nil {
		return nil
	}
	_ = c.db.QueryRowContext(ctx, `SELECT @@server_uuid`).Scan(&uuid)
	return []string{Kind, id, database, uuid}
}
