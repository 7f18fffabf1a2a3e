// Package sql is the rotation source for databases.
package sql

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/tae/tae/client/sqlstore"
	"github.com/tae/tae/internal/exit"
	"github.com/tae/tae/internal/rotation"
	"github.com/tae/tae/internal/sqlopen"
	"github.com/tae/tae/internal/sqltable"
)

// Kind names this source in the queue.
const Kind = "sql"

// Source implements rotation.Source.
type Source struct {
	Table        string
	Key, Columns []string

	after, through string // a range of a queued rotation
}

// settings tell a worker which column to open.
type settings struct {
	DB     string   `json:"db"`
	Table  string   `json:"table"`
	Key    []string `json:"key,omitempty"`
	Column string   `json:"column"`
}

// OpenColumn returns the selected column and its database, which the caller closes.
func (s Source) OpenColumn(ctx context.Context, location string, warn func(error)) (*sqlstore.Store, *sql.DB, error) {
	if location == "" || s.Table == "" || len(s.Columns) != 1 {
		return nil, nil, exit.With(exit.Usage, errors.New("give --db, --table and exactly one --column"))
	}
	config := sqlstore.Config{Table: s.Table, Column: s.Columns[0], After: s.after, Through: s.through, Warn: warn}
	for _, name := range s.Key {
		config.Key = append(config.Key, strings.TrimSpace(name))
	}
	db, err := sqlopen.Open(ctx, location)
	if err != nil {
		return nil, nil, err
	}
	store, err := sqlstore.New(ctx, db, config)
	if err == nil {
		return store, db, nil
	}
	db.Close()
	if sqltable.Transient(err) {
		return nil, nil, exit.With(exit.Input, err)
	}
	return nil, nil, exit.With(exit.Usage, err)
}

// Open implements rotation.Source.
func (s Source) Open(ctx context.Context, location string, warn func(error)) (rotation.Target, error) {
	store, db, err := s.OpenColumn(ctx, location, warn)
	if err != nil {
		return nil, err
	}
	t := &column{db: db, values: store, settings: settings{Table: s.Table, Key: s.Key, Column: s.Columns[0]}}
	if t.settings.DB, err = sqlopen.Portable(location); err == nil && s.after == "" { // the first range covers the index keys
		t.indexKeys, err = openIndexKeys(ctx, db, s)
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return t, nil
}

// OpenRange implements rotation.Source.
func (Source) OpenRange(ctx context.Context, r rotation.Range, allowed rotation.Allowlist, warn func(error)) (rotation.Target, error) {
	var s settings
	if err := json.Unmarshal(r.Settings, &s); err != nil {
		return nil, err
	}
	if err := allowed.CheckDatabase(s.DB); err != nil {
		return nil, err
	}
	return Source{Table: s.Table, Key: s.Key, Columns: []string{s.Column}, after: r.After, through: r.Through}.Open(ctx, s.DB, warn)
}

// A column is the target of one column and the index keys beside it.
type column struct {
	db        *sql.DB
	values    *sqlstore.Store
	indexKeys *sqlstore.Store // may be nil
	settings  settings
}

func (c *column) String() string {
	return fmt.Sprintf("%s.%s in %s", c.settings.Table, c.settings.Column, c.settings.DB)
}

func (c *column) Walk(ctx context.Context, p *rotation.Pass) error {
	if err := p.Rotate(ctx, rotation.Store{Items: c.values, Terse: true}); err != nil || c.indexKeys == nil {
		return err
	}
	return rotateIndexKeys(ctx, p, c.indexKeys)
}

func (c *column) Divide(ctx context.Context, _ *rotation.Pass, size int, add func(rotation.Range) error) error {
	bounds, err := c.values.Split(ctx, cmp.Or(size, rotation.RangeRows))
	if err != nil {
		return err
	}
	return rotation.AddRanges(add, Kind, c.settings, bounds)
}

func (c *column) Close() error { return c.db.Close() }
