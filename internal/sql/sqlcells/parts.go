package sqlcells

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/tae/tae/internal/sdk/storemeta"
	"github.com/tae/tae/internal/sql/sqltable"
)

// An object may be stored in rows of chunks, numbered by the last column of a unique key. The
// store tells the rotation which row would hold the second chunk; see storemeta.Naming.

const (
	// secondPrefix marks a name that Open accepts although the table is Unordered. Only whole
	// objects are rotated, so a row that has moved meanwhile is no second part.
	secondPrefix = "next part "
	// unresolved is the name for a second part that could not be looked for.
	unresolved = "the next row"
)

var errUnresolved = errors.New("the query for it failed; rotate again")

// selectSequences makes each row bring the values of its sequences, after its cells.
func (s *Store) selectSequences() {
	for _, sequence := range s.table.Sequences() {
		s.sequences = append(s.sequences, sequence)
		for _, c := range sequence {
			s.query.Select, s.query.Pin = append(s.query.Select, c.Read()), s.query.Pin || c.NeedsPin()
		}
	}
}

// nextCounters returns what follows a first counter, and nothing for any other value.
func nextCounters(value any, composite bool) (next []any) {
	switch v := value.(type) {
	case int64:
		if composite && (v == 0 || v == 1) {
			return []any{v + 1}
		}
	case string:
		for _, second := range storemeta.SecondParts(v) {
			next = append(next, second)
		}
	}
	return next
}

// successors returns, by the text of each row's key, the keys of the rows that follow its first counters.
func (s *Store) successors(ctx context.Context, rows []sqltable.Row) (map[string][]sqltable.Key, error) {
	all, at := map[string][]sqltable.Key{}, len(s.columns)
	for _, row := range rows {
		all[row.Key.String()] = nil
	}
	for _, sequence := range s.sequences {
		var firsts, wanted, found []sqltable.Key
		for _, row := range rows {
			values, last := sequence.Key(row.Values[at:]), len(sequence)-1
			for _, next := range nextCounters(values[last], last > 0) {
				firsts, wanted = append(firsts, row.Key), append(wanted, append(slices.Clip(values[:last]), next))
			}
		}
		err := s.retry(ctx, func(ctx context.Context) (err error) {
			found, err = s.table.Find(ctx, s.db, sequence, wanted)
			return err
		})
		if err != nil {
			return nil, err
		}
		for i, key := range found {
			if first := firsts[i].String(); key != nil {
				all[first] = append(all[first], key)
			}
		}
		at += len(sequence)
	}
	return all, nil
}

// A partFinder answers for all rows of the page under way at once, and only if it is asked.
type partFinder struct {
	store *Store

	mu   sync.Mutex
	page []sqltable.Row
	next map[string][]sqltable.Key // of the page; nil until it is needed
}

func (f *partFinder) turn(page []sqltable.Row) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.page, f.next = page, nil
}

func (f *partFinder) successors(ctx context.Context, key sqltable.Key) (_ []sqltable.Key, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.next == nil {
		if f.next, err = f.store.successors(ctx, f.page); err != nil {
			return nil, err
		}
	}
	if keys, inPage := f.next[key.String()]; inPage {
		return keys, nil
	}
	rows, err := f.store.lookup(ctx, f.store.query, key) // it has changed, and is read again
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	next, err := f.store.successors(ctx, rows[:1])
	return next[rows[0].Key.String()], err
}

func (f *partFinder) naming(ctx context.Context) storemeta.Naming {
	s := f.store
	return func(name string) (seconds []string) {
		if len(s.sequences) == 0 {
			return nil
		}
		column, key, err := s.locate(name)
		var keys []sqltable.Key
		if err == nil {
			keys, err = f.successors(ctx, key)
		}
		if err != nil {
			s.fail(err)
			return []string{unresolved}
		}
		for _, key := range keys {
			seconds = append(seconds, secondPrefix+s.name(column, key))
		}
		return seconds
	}
}

// openable returns the name of the cell that Open reads.
func (s *Store) openable(name string) (string, error) {
	cell, second := strings.CutPrefix(name, secondPrefix)
	switch column, _ := s.columnOf(name); {
	case name == unresolved:
		return "", errUnresolved
	case second && (!s.search || column < 0): // a column's name may begin alike
		return cell, nil
	case s.table.Unordered:
		return "", errMoved
	}
	return name, nil
}
