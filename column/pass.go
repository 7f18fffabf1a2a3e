package column

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"slices"
	"sync"

	"github.com/tae/tae/internal/sql/sqltable"
)

// A pass visits all rows, a page at a time.
type pass struct {
	name        string
	columns     []sqltable.Column
	expressions []string // selected after the columns
	where       string   // limits the pass to some rows
	pageRows    int      // at most; the default is batchRows
	// convert returns the rows to store. It runs while the database writes the previous page
	// and reads the next, so it must not use the database.
	convert func([]sqltable.Row) ([]sqltable.Row, error)
	store   func([]sqltable.Row) error
}

// visit makes a pass in tx or, if that is nil, without holding a transaction.
func (m *migrator) visit(ctx context.Context, tx *sql.Tx, p pass) (err error) {
	var total int64
	if m.rows = 0; m.Progress != nil {
		count := "SELECT count(*) FROM " + m.schema.From() + " WHERE " + cmp.Or(p.where, "true")
		if err := m.querier(tx).QueryRowContext(ctx, count).Scan(&total); err != nil {
			return err
		}
	}
	finish := func(rows []sqltable.Row, visited int) error {
		if len(rows) > 0 {
			if err := p.store(rows); err != nil {
				return err
			}
		}
		if m.rows += int64(visited); m.Progress != nil && visited > 0 {
			m.Progress(p.name, m.rows, max(m.rows, total))
		}
		return nil
	}
	var pending []sqltable.Row // the result of the previous page
	var visited int            // the size of that page
	page, err := m.nextPage(ctx, tx, p, nil)
	for err == nil && len(page) > 0 {
		var converted, next []sqltable.Row
		var convertErr error
		var worker sync.WaitGroup
		worker.Go(func() { converted, convertErr = p.convert(page) })
		if err = finish(pending, visited); err == nil {
			next, err = m.nextPage(ctx, tx, p, page)
		}
		worker.Wait()
		pending, visited, page, err = converted, len(page), next, cmp.Or(err, convertErr)
	}
	if err != nil {
		return err
	}
	return finish(pending, visited)
}

func (m *migrator) querier(tx *sql.Tx) sqltable.Querier {
	if tx == nil {
		return m.config.DB
	}
	return tx
}

func (m *migrator) nextPage(ctx context.Context, tx *sql.Tx, p pass, previous []sqltable.Row) (page []sqltable.Row, err error) {
	// The first page is small, because no other work overlaps its reading.
	query := sqltable.Query{Where: p.where, Limit: batchRows}
	if len(previous) > 0 { // after large rows, ask for fewer
		query.After, query.Limit = previous[len(previous)-1].Key, min(cmp.Or(p.pageRows, batchRows), 2*len(previous))
	}
	for _, c := range p.columns {
		query.Select = append(query.Select, c.Read())
	}
	query.Select = append(query.Select, p.expressions...)
	read := func(tx *sql.Tx) (err error) {
		page, err = m.schema.Page(ctx, m.querier(tx), query)
		return err
	}
	switch {
	case tx != nil:
		err = read(tx)
	case slices.ContainsFunc(p.columns, sqltable.Column.NeedsPin):
		err = m.pinned(ctx, read)
	default:
		err = sqltable.Retry(ctx, nil, func() error { return read(nil) })
	}
	if err != nil {
		return nil, fmt.Errorf("reading table %s: %w", m.schema.SQL, err)
	}
	if at := slices.IndexFunc(page, func(row sqltable.Row) bool { return row.Duplicate }); at >= 0 {
		return nil, m.schema.sharedKey(page[at].Key)
	}
	return page, nil
}

// pageCells returns the first value of each row as a cell.
func pageCells(f *field, page []sqltable.Row) []cell {
	cells := make([]cell, len(page))
	for i, row := range page {
		cells[i] = cell{field: f, row: row.Key, object: cellBytes(row.Values[0])}
	}
	return cells
}

// decryptPage decrypts the first value of each row.
func (m *migrator) decryptPage(ctx context.Context, f *field, page []sqltable.Row) ([]cell, error) {
	cells := pageCells(f, page)
	return cells, decryptCells(ctx, m.config.Keyset, cells)
}

// derive fills a column with a function of the decrypted values.
func (m *migrator) derive(ctx context.Context, tx *sql.Tx, name string, f *field, target sqltable.Column, of func([]byte) driver.Value) error {
	convert := func(page []sqltable.Row) ([]sqltable.Row, error) {
		cells, err := m.decryptPage(ctx, f, page)
		if err != nil {
			return nil, err
		}
		for i, c := range cells {
			page[i].Values[0] = of(c.value)
		}
		return page, nil
	}
	store := func(rows []sqltable.Row) error { return m.schema.updateRows(ctx, tx, rows, []sqltable.Column{target}) }
	return m.withoutTriggers(ctx, tx, f, func() error {
		return m.visit(ctx, tx, pass{name: name, columns: []sqltable.Column{f.valueColumn()}, convert: convert, store: store})
	}, target.Name)
}

// withoutTriggers calls update, which sets the columns, unless that would fire a trigger.
func (m *migrator) withoutTriggers(ctx context.Context, tx *sql.Tx, f *field, update func() error, columns ...string) error {
	rewrite, err := m.planWithoutTriggers(ctx, tx, f, columns...)
	if err != nil {
		return err
	}
	return rewrite.Run(ctx, tx, update)
}

func (m *migrator) planWithoutTriggers(ctx context.Context, tx *sql.Tx, f *field, columns ...string) (*sqltable.Rewrite, error) {
	rewrite, err := m.schema.PlanRewrite(ctx, tx, sqltable.SuppressLocking, columns...)
	if err != nil {
		return nil, err
	}
	return rewrite, m.report(f, triggerFindings(rewrite)...)
}
