package sqltable

import (
	"context"
	"database/sql"
	"errors"
)

var errView = errors.New("it is a view or another relation that may hide rows; name the underlying table")

// Package column records each encrypted column in a table in the same schema.
const (
	CatalogTable = "tae_columns"
	CatalogKey   = "index_key" // its column of wrapped index keys
	ValueSuffix  = "_enc"      // makes the name of the ciphertext column
)

// A Relation is a table, or something else that stores rows.
type Relation struct {
	Schema, Name string   // as in the catalog; Schema is empty in SQLite
	Ancestors    []string // of a partition, as SCHEMA.TABLE
	History      bool     // all versions of the rows of a system-versioned table
	Unreadable   string   // why its rows cannot be read, or ""
	ReadOnly     string   // why its cells must not be replaced and what to do instead, or ""

	alone bool // without the tables that inherit from it
}

// Label returns the name as users write it.
func (r Relation) Label() string {
	if r.Schema == "" {
		return r.Name
	}
	return r.Schema + "." + r.Name
}

func checkTable(isTable bool, err error) error {
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return ErrNoTable
	case err == nil && !isTable:
		return errView
	}
	return err
}

// readIndexes runs a query that has one row for each column of each index.
func readIndexes(ctx context.Context, q Querier, query string, args ...any) (indexes []index, err error) {
	err = Each(ctx, q, func(rows *sql.Rows) error {
		var first, primary, unique bool
		var column string
		if err := rows.Scan(&first, &column, &primary, &unique); err != nil {
			return err
		}
		if first {
			indexes = append(indexes, index{primary: primary, unique: true})
		}
		ix := &indexes[len(indexes)-1]
		ix.columns, ix.unique = append(ix.columns, column), ix.unique && unique
		return nil
	}, query, args...)
	return indexes, err
}
