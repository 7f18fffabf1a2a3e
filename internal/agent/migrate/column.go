package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/sql/sqlcells"
)

// writeAttempts bounds the retries for a row that an application keeps changing.
const writeAttempts = 3

// A Column holds one ciphertext in each row.
type Column struct {
	Store client.BatchStore
	// Context and AAD, if set, take the place of Config.Binding.
	Context, AAD Lookup
	// Fits, if set, tells a dry run why a row could not take its new value.
	Fits func(row string, cell []byte) error
}

// A Lookup returns a value for the named row, or fs.ErrNotExist.
type Lookup func(ctx context.Context, row string) ([]byte, error)

// ColumnLookup reads another column of a store's table. For an empty name it returns nil.
func ColumnLookup(store *sqlcells.Store, name string) (Lookup, error) {
	if name == "" {
		return nil, nil
	}
	column, err := store.Table().Column(name)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, row string) ([]byte, error) { return store.Beside(ctx, row, column) }, nil
}

// Column migrates a column in place. Each write is a compare-and-set, so an application's
// concurrent update is never overwritten.
func (m *Migration) Column(ctx context.Context, c Column) error {
	batches := batcher[client.Entry]{migration: m, process: func(rows []client.Entry) (err error) {
		for attempt := 1; len(rows) > 0 && err == nil; attempt++ {
			rows, err = m.updateRows(ctx, c, rows, attempt < writeAttempts)
		}
		return err
	}}
	var batchErr error
	scanErr := c.Store.Scan(ctx, "", func(row client.Entry) bool {
		batchErr = batches.add(row, len(row.Data))
		return batchErr == nil
	})
	if err := cmp.Or(batchErr, scanErr); err != nil {
		return err
	}
	return batches.flush()
}

// updateRows returns, if retry is set, the present state of the rows that changed meanwhile.
func (m *Migration) updateRows(ctx context.Context, c Column, rows []client.Entry, retry bool) (changed []client.Entry, err error) {
	values := make([]*value, len(rows))
	for i, row := range rows {
		if values[i], err = m.valueOf(ctx, c, row); err != nil {
			return nil, fmt.Errorf("row %s: %w", row.Name, err)
		}
	}
	if err := m.convert(ctx, values); err != nil {
		return nil, err
	}
	if !m.cfg.DryRun {
		c.write(ctx, rows, values)
	} else if c.Fits != nil {
		c.measure(rows, values)
	}
	for i, v := range values {
		switch {
		case errors.Is(v.err, context.Canceled):
		case retry && errors.Is(v.err, client.ErrChanged):
			changed = append(changed, c.read(ctx, rows[i].Name))
		default:
			m.count("row "+rows[i].Name, v)
		}
	}
	return changed, ctx.Err()
}

func (m *Migration) valueOf(ctx context.Context, c Column, row client.Entry) (v *value, err error) {
	v = m.classify(row.Data)
	if skip, ok := errors.AsType[*client.SkipError](row.Err); ok {
		if !skip.Expected {
			v.fail(fmt.Errorf("not a ciphertext: %w", skip))
		}
	} else if row.Err != nil && !errors.Is(row.Err, fs.ErrNotExist) {
		v.fail(row.Err)
	}
	if v.state == pending && c.Context != nil {
		v.Context, err = c.Context(ctx, row.Name)
	}
	if v.state == pending && c.AAD != nil && err == nil {
		v.AAD, err = c.AAD(ctx, row.Name)
	}
	if errors.Is(err, fs.ErrNotExist) { // deleted since the scan
		return new(value), nil
	}
	return v, err
}

// write stores the converted values, and fails those that it cannot store.
func (c Column) write(ctx context.Context, rows []client.Entry, values []*value) {
	var updates []client.Entry
	var written []*value
	for i, v := range values {
		if v.state == converted {
			updates = append(updates, client.Entry{Name: rows[i].Name, Version: rows[i].Version, Data: v.replacement})
			written = append(written, v)
		}
	}
	for i, err := range c.Store.ReplaceBatch(ctx, updates) {
		if err != nil {
			written[i].fail(err)
		}
	}
}

// measure fails the converted values that write could not store for their length.
func (c Column) measure(rows []client.Entry, values []*value) {
	for i, v := range values {
		if v.state != converted {
			continue
		}
		if err := c.Fits(rows[i].Name, v.replacement); err != nil {
			v.fail(err)
		}
	}
}

func (c Column) read(ctx context.Context, name string) client.Entry {
	cell, version, err := c.Store.Open(ctx, name)
	if err != nil {
		return client.Entry{Name: name, Err: err}
	}
	defer cell.Close()
	data, err := io.ReadAll(cell)
	return client.Entry{Name: name, Version: version, Data: data, Err: err}
}
