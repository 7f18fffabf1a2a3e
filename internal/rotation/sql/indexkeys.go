package sql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/tae/tae/client"
	"github.com/tae/tae/client/sqlstore"
	"github.com/tae/tae/internal/rotation"
	"github.com/tae/tae/internal/sqltable"
)

// Package column keeps its wrapped index keys here, in the schema of the encrypted tables.
const (
	indexKeyTable  = "tae_columns"
	indexKeyColumn = "index_key"
)

// openIndexKeys returns the index keys beside a table, or nil if there are none.
func openIndexKeys(ctx context.Context, db *sql.DB, s Source) (store *sqlstore.Store, err error) {
	table, err := sqltable.Describe(ctx, db, s.Table, s.Columns) // any key will do
	if err != nil || table.Name == indexKeyTable {
		return nil, err
	}
	config := sqlstore.Config{Table: indexKeyTable, Column: indexKeyColumn}
	if table.Schema != "" {
		config.Table = sqltable.Quote(table.Schema) + "." + sqltable.Quote(indexKeyTable)
	}
	if store, err = sqlstore.New(ctx, db, config); errors.Is(err, sqltable.ErrNoTable) {
		return nil, nil
	}
	return store, err
}

// rotateIndexKeys adds the index keys to a rotation or check. Nobody would think of naming
// them, and without them no encrypted column can be searched.
func rotateIndexKeys(ctx context.Context, p *rotation.Pass, store client.Store) error {
	if p.Reencrypting() {
		p.NotExamined(indexKeyTable, "index keys, which are rotated only without --reencrypt")
		return nil
	}
	columns := 0
	count := func(x client.Rotated) client.Rotated { columns++; return x }
	if err := p.Rotate(ctx, rotation.Store{Items: store, Prefix: "index key ", Dependent: "index keys", Revise: count}); err != nil {
		return err
	}
	if columns > 1 { // their index keys in the report suggest that their values were covered too
		p.NotCovered(fmt.Sprintf("%s lists %d encrypted columns, and this run covered only the values in --column; "+
			"rotate and check each before you destroy an epoch", indexKeyTable, columns))
	}
	return nil
}
