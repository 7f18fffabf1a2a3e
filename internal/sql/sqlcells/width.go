package sqlcells

import (
	"context"
	"fmt"
	"io/fs"
	"sync"

	"github.com/tae/tae/internal/sql/sqltable"
)

// A WidthCheck tells a dry run which new cells would not fit their columns. It is safe for concurrent use.
type WidthCheck struct {
	store  *Store
	widths []sqltable.Width // by position in columns

	mu      sync.Mutex
	longest []int64 // of the cells that do not fit
}

// NewWidthCheck looks up the widths of the store's columns.
func (s *Store) NewWidthCheck(ctx context.Context) (*WidthCheck, error) {
	w := &WidthCheck{store: s, widths: make([]sqltable.Width, len(s.columns)), longest: make([]int64, len(s.columns))}
	for i, c := range s.columns {
		err := s.retry(ctx, func(ctx context.Context) (err error) {
			w.widths[i], err = s.table.Width(ctx, s.db, c)
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("reading the width of column %q: %w", c.Name, err)
		}
	}
	return w, nil
}

// LimitsLength reports whether the column of the named cell has a limit.
func (w *WidthCheck) LimitsLength(name string) bool {
	column, _ := w.store.columnOf(name)
	return column >= 0 && w.widths[column].Limit > 0
}

// CheckLength returns an error if the named cell cannot take this value.
func (w *WidthCheck) CheckLength(name string, cell []byte) error {
	column, _ := w.store.columnOf(name)
	if column < 0 {
		return fs.ErrNotExist
	}
	width := w.widths[column]
	length := width.Length(cell)
	if width.Limit == 0 || length <= width.Limit {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.longest[column] = max(w.longest[column], length)
	return fmt.Errorf("column %q is too narrow for %d %s, since it holds %d; widen it", w.store.columns[column].Name, length, width.Unit(), width.Limit)
}

// Advise gives Options.Warn the statement for each column that was too narrow.
func (w *WidthCheck) Advise(ctx context.Context) {
	s := w.store
	ctx, cancel := context.WithTimeout(ctx, s.options.timeout())
	defer cancel()
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, length := range w.longest {
		if length > 0 && s.options.Warn != nil {
			s.options.Warn(fmt.Errorf("the new values of column %q can have up to %d %s; before the real run, widen it: %s",
				s.columns[i].Name, length, w.widths[i].Unit(), s.table.Widening(ctx, s.db, s.columns[i], length)))
		}
	}
}
