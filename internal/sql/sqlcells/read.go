package sqlcells

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"strings"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/sdk/storemeta"
	"github.com/tae/tae/internal/sql/sqltable"
)

// nullKeys names all rows that have NULL in their key.
const nullKeys = "NULL"

// ErrMoved is the error of an entry that could not be read, since its row has no stable name.
var ErrMoved = errors.New("the row changed meanwhile, and the table has no unique key by which to find it")

var errMoved = fmt.Errorf("%w; rotate again", ErrMoved)

// Scan implements client.BatchStore. It ends early if ReplaceBatch finds the table unwritable.
func (s *Store) Scan(ctx context.Context, after string, yield func(client.Entry) bool) error {
	s.failure.Store(nil)
	s.lockedSince.Store(nil)
	err := s.walk(ctx, after, s.query, s.wholeEntry, func(e client.Entry) bool { return s.Err() == nil && yield(e) })
	if err != nil && ctx.Err() == nil {
		s.fail(err)
	}
	return cmp.Or(err, s.Err())
}

// List implements client.Store.
func (s *Store) List(ctx context.Context, after string, yield func(string) bool) error {
	query := s.query
	if !s.search {
		query.Select = nil
	}
	named := func(_ context.Context, row sqltable.Row, column int) client.Entry {
		return client.Entry{Name: s.name(column, row.Key)}
	}
	return s.walk(ctx, after, query, named, func(e client.Entry) bool { return yield(e.Name) })
}

// wholeEntry is entry, which first reads a cell that was too large for its page.
func (s *Store) wholeEntry(ctx context.Context, row sqltable.Row, column int) client.Entry {
	if row.Duplicate || sqltable.Size(row.Values[column]) <= s.pageCell() || s.pageCell() == sqltable.MaxCell {
		return s.entry(row, column)
	}
	query := s.query
	query.Select = []string{s.columns[column].ReadUpTo(sqltable.MaxCell)}
	rows, err := s.lookup(ctx, query, row.Key)
	if err == nil && len(rows) == 0 {
		if err = fs.ErrNotExist; s.table.Unordered {
			err = errMoved
		}
	}
	if err != nil {
		return client.Entry{Name: s.name(column, row.Key), Err: err}
	}
	row.Values = make([]any, len(s.columns)) // the page must not keep the cell
	row.Values[column], row.Duplicate = rows[0].Values[0], rows[0].Duplicate
	return s.entry(row, column)
}

type entryReader func(ctx context.Context, row sqltable.Row, column int) client.Entry

func (s *Store) walk(ctx context.Context, after string, query sqltable.Query, read entryReader, yield func(client.Entry) bool) error {
	if after == nullKeys {
		return nil
	}
	parts := &partFinder{store: s}
	storemeta.DeclareNaming(ctx, parts.naming(ctx))
	yieldCells := func(rows []sqltable.Row, first int) bool {
		if len(query.Select) > 0 {
			parts.turn(rows)
		}
		for _, row := range rows {
			for column := first; column < len(s.columns); column++ {
				if s.lists(row, column) && !yield(read(ctx, row, column)) {
					return false
				}
			}
		}
		return true
	}
	if after != "" && !s.table.Unordered {
		column, key, err := s.locate(after)
		var unfinished []sqltable.Row
		if query.After = key; err == nil && column+1 < len(s.columns) {
			unfinished, err = s.lookup(ctx, s.query, key)
		}
		if err != nil || !yieldCells(unfinished, column+1) {
			return err
		}
	}
	for page, err := range s.pages(ctx, query) {
		if err != nil || !yieldCells(page, 0) {
			return err
		}
	}
	if query.Through != nil || s.table.Unordered { // NULL keys belong to the last range
		return nil
	}
	count, err := s.countNullKeys(ctx)
	if count > 0 {
		yield(client.Entry{Name: nullKeys, Err: fmt.Errorf("the key is NULL in %d of the rows; fill it in, or choose another key", count)})
	}
	return err
}

// pages is Table.Pages. A search, which mostly reads, fetches one page ahead.
func (s *Store) pages(ctx context.Context, query sqltable.Query) iter.Seq2[[]sqltable.Row, error] {
	if !s.search {
		return s.table.Pages(ctx, s.db, query)
	}
	type result struct {
		page []sqltable.Row
		err  error
	}
	return func(yield func([]sqltable.Row, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		results := make(chan result)
		go func() {
			defer close(results)
			for page, err := range s.table.Pages(ctx, s.db, query) {
				results <- result{page, err}
				if len(page) < firstPage { // large rows: save memory by waiting until they are processed
					results <- result{}
				}
			}
		}()
		wanted := true
		for r := range results {
			if wanted = wanted && yield(r.page, r.err); !wanted {
				cancel()
			}
		}
	}
}

func (s *Store) countNullKeys(ctx context.Context) (count int64, err error) {
	var filled []string
	for _, c := range s.columns {
		filled = append(filled, c.Ref()+" IS NOT NULL")
	}
	err = s.retry(ctx, func(ctx context.Context) (err error) {
		count, err = s.table.NullKeys(ctx, s.db, strings.Join(filled, " OR "))
		return err
	})
	return count, err
}

func (s *Store) lookup(ctx context.Context, query sqltable.Query, key sqltable.Key) (rows []sqltable.Row, err error) {
	err = s.retry(ctx, func(ctx context.Context) (err error) {
		rows, err = s.table.Lookup(ctx, s.db, query, key)
		return err
	})
	return rows, err
}

// Open implements client.Store. The error for a missing row is fs.ErrNotExist.
func (s *Store) Open(ctx context.Context, name string) (io.ReadCloser, string, error) {
	name, err := s.openable(name)
	if err != nil {
		return nil, "", err
	}
	column, key, err := s.locate(name)
	if err != nil {
		return nil, "", err
	}
	rows, err := s.lookup(ctx, s.query, key)
	if err != nil || len(rows) == 0 {
		return nil, "", cmp.Or(err, fmt.Errorf("row %s: %w", key, fs.ErrNotExist))
	}
	e := s.wholeEntry(ctx, rows[0], column)
	if e.Err != nil {
		return nil, "", e.Err
	}
	return ctxio.NewMemory(e.Data), e.Version, nil
}

// Beside returns another cell of the named entry's row: bytes as they are, all else as text.
// The error for a missing row is fs.ErrNotExist.
func (s *Store) Beside(ctx context.Context, name string, c sqltable.Column) ([]byte, error) {
	_, key, err := s.locate(name)
	if err != nil {
		return nil, err
	}
	rows, err := s.lookup(ctx, sqltable.Query{Select: []string{c.Read()}, Pin: c.NeedsPin()}, key)
	if err != nil || len(rows) == 0 {
		return nil, cmp.Or(err, fs.ErrNotExist)
	}
	var cell sql.Null[[]byte]
	err = cell.Scan(rows[0].Values[0])
	return cell.V, err
}

// Split returns the key of every nth row, or none for an Unordered table.
func (s *Store) Split(ctx context.Context, n int) (keys []string, err error) {
	if s.table.Unordered {
		return nil, nil
	}
	query := s.query
	query.Select, query.Offset, query.First, query.Limit = nil, n-1, 1, 1
	for page, err := range s.table.Pages(ctx, s.db, query) {
		if err != nil {
			return nil, err
		}
		keys = append(keys, page[0].Key.String())
	}
	return keys, nil
}
