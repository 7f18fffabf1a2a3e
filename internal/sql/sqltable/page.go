package sqltable

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"
)

const (
	defaultPageRows = 1024
	pageBytes       = 4 << 20
)

// MaxCell is the size in bytes of the largest cell that is examined.
const MaxCell = 64 << 20

// A Query selects rows in the order of their keys. Rows with NULL in the key have no place
// in that order and are left out; count them with NullKeys.
type Query struct {
	Select         []string      // SQL expressions, such as Column.Read
	Where          string        // optional SQL condition without parameters
	After, Through Key           // exclusive and inclusive bound; nil for none
	Offset         int           // rows to skip before each page
	Limit          int           // most rows in a page; 0 means 1024
	First          int           // most rows in the first page, for rows that may be large; 0 means Limit
	Pin            bool          // read under Dialect.Pin; implied if the key needs it
	SeesWithheld   bool          // the caller applies Column.Withheld, so such a cell is no error
	Timeout        time.Duration // of each of the Pages, as for RetryWithin
	Warn           func(error)
}

// A Row is one result of a Query.
type Row struct {
	Key    Key
	Values []any // as the driver returns them, one for each of Query.Select
	// Duplicate is set if another selected row has an equal key. Paging returns at least
	// one of them, but not necessarily all.
	Duplicate bool
}

// Pages yields all rows of a query, a page at a time, and holds no connection in between.
// Unless q is a transaction or a single connection, it outlasts outages as Retry does.
//
// An Unordered table is read in one statement, without conditions or retries.
func (t *Table) Pages(ctx context.Context, q Querier, query Query) iter.Seq2[[]Row, error] {
	return func(yield func([]Row, error) bool) {
		query := query
		if t.Unordered {
			if err := t.stream(ctx, q, query, yield); err != nil && err != errStopped {
				yield(nil, fmt.Errorf("reading table %s: %w", t.SQL, err))
			}
			return
		}
		limit := cmp.Or(query.Limit, defaultPageRows)
		query.Limit = cmp.Or(query.First, limit)
		for {
			page, err := t.retryPage(ctx, q, query)
			if err == nil && len(page) > 0 && page[len(page)-1].Key.String() == query.After.String() {
				err = fmt.Errorf("key %s compares as greater than itself; choose another key", query.After)
			}
			if err != nil {
				yield(nil, fmt.Errorf("reading table %s: %w", t.SQL, err))
				return
			}
			if len(page) == 0 {
				return
			}
			// After a page of large rows, ask for fewer: the excess is sent and discarded.
			query.After, query.Limit = page[len(page)-1].Key, min(limit, 2*len(page))
			if !yield(page, nil) {
				return
			}
		}
	}
}

func (t *Table) retryPage(ctx context.Context, q Querier, query Query) (page []Row, err error) {
	if _, reconnects := q.(*sql.DB); !reconnects {
		return t.Page(ctx, q, query)
	}
	err = RetryWithin(ctx, query.Timeout, query.Warn, func(ctx context.Context) (err error) {
		page, err = t.Page(ctx, q, query)
		return err
	})
	return page, err
}

// Page returns the first rows of a query. It stops early at 4 MiB, so only an empty page
// marks the end.
func (t *Table) Page(ctx context.Context, q Querier, query Query) (page []Row, err error) {
	statement, args := t.pageSQL(query)
	return t.readOnce(ctx, q, query, statement, args)
}

// Lookup returns up to two rows that have this key. It ignores the query's conditions.
func (t *Table) Lookup(ctx context.Context, q Querier, query Query, key Key) ([]Row, error) {
	statement := fmt.Sprintf("SELECT %s FROM %s WHERE %s LIMIT 2", t.selectList(query), t.From(), t.CompareKey("=", 1))
	return t.readOnce(ctx, q, query, statement, key)
}

func (t *Table) readOnce(ctx context.Context, q Querier, query Query, statement string, args []any) (page []Row, err error) {
	err = t.run(ctx, q, query, statement, args, func(rows *sql.Rows) (err error) {
		page, err = t.scanPage(rows, query)
		return err
	})
	return page, err
}

var errStopped = errors.New("the caller wants no more pages")

// stream numbers the rows of a table that has no key at all.
func (t *Table) stream(parent context.Context, q Querier, query Query, yield func([]Row, error) bool) error {
	ctx, cancel := context.WithCancelCause(parent)
	defer cancel(nil)
	timeout := cmp.Or(query.Timeout, DefaultTimeout)
	watchdog := time.AfterFunc(timeout, func() { cancel(timedOut(timeout)) })
	defer watchdog.Stop()
	err := t.run(ctx, q, query, "SELECT "+t.selectList(query)+" FROM "+t.From(), nil, func(rows *sql.Rows) error {
		for number := int64(0); ; watchdog.Reset(timeout) {
			page, err := t.scanPage(rows, query)
			if err != nil || len(page) == 0 {
				return err
			}
			for i := 0; len(t.Key) == 0 && i < len(page); i++ {
				number++
				page[i].Key = Key{number}
			}
			if watchdog.Stop(); !yield(page, nil) {
				cancel(nil) // closing the rows would read the rest
				return errStopped
			}
		}
	})
	if err == nil || err == errStopped {
		return err
	}
	return cmp.Or(context.Cause(ctx), err)
}

// run passes the result of a statement to read, with the settings pinned if need be.
func (t *Table) run(ctx context.Context, q Querier, query Query, statement string, args []any, read func(*sql.Rows) error) error {
	if query.Pin && t.Dialect == Postgres || slices.ContainsFunc(t.Key, Column.NeedsPin) {
		if db, outside := q.(*sql.DB); outside {
			return t.Dialect.Transact(ctx, db, func(tx Tx) error { return t.run(ctx, tx, query, statement, args, read) })
		}
		if err := t.Dialect.Pin(ctx, q); err != nil {
			return err
		}
	}
	return t.Dialect.session(ctx, q, t, func(q Querier) error {
		rows, err := q.QueryContext(ctx, statement, args...)
		if err != nil {
			return err
		}
		if err := cmp.Or(read(rows), rows.Close()); err != nil { // it closes after an error too
			return err
		}
		return t.Dialect.checkResult(ctx, q, query)
	})
}

func (t *Table) scanPage(rows *sql.Rows, query Query) (page []Row, err error) {
	keys, width := len(t.Key), len(t.Key)+len(query.Select)
	var duplicate bool
	targets := make([]any, width)
	if t.mayRepeat() {
		targets = append(targets, &duplicate)
	}
	for size := 0; size < pageBytes && len(page) < cmp.Or(query.Limit, defaultPageRows) && rows.Next(); {
		values := make([]any, width)
		for i := range values {
			targets[i] = &values[i]
		}
		if err := rows.Scan(targets...); err != nil {
			return nil, err
		}
		size += normalize(values)
		restoreText(t.Key, values)
		page = append(page, Row{Key: values[:keys:keys], Values: values[keys:], Duplicate: duplicate})
	}
	return page, rows.Err()
}

// restoreText converts the first values to strings where MySQL's driver returns text as bytes.
func restoreText(columns []Column, values []any) {
	for i, c := range columns {
		if text, ok := values[i].([]byte); ok && c.Kind != Bytes && c.Kind != Dynamic {
			values[i] = string(text)
		}
	}
}

// normalize replaces nil slices, which as parameters would mean NULL, by empty ones. It
// returns the size of the values in bytes.
func normalize(values []any) (size int) {
	for i, value := range values {
		if b, ok := value.([]byte); ok && b == nil {
			values[i] = []byte{}
		}
		size += Size(value)
	}
	return size
}

// Size returns the length in bytes of a value that is text or bytes, and otherwise 0.
func Size(value any) int {
	switch v := value.(type) {
	case string:
		return len(v)
	case []byte:
		return len(v)
	}
	return 0
}

func (t *Table) mayRepeat() bool { return !t.Unique && !t.Unordered }

func (t *Table) selectList(query Query) string {
	var list []string
	for _, c := range t.Key {
		list = append(list, c.Read())
	}
	list = append(list, query.Select...)
	if t.mayRepeat() { // only the database knows which keys are equal under its collation
		list = append(list, "count(*) OVER (PARTITION BY "+t.KeyList(Column.Ref)+") > 1")
	}
	return strings.Join(list, ", ")
}

func (t *Table) pageSQL(query Query) (statement string, args []any) {
	conditions := []string{"NOT (" + t.nullKey() + ")"}
	bound := func(operator string, key Key) {
		if key != nil {
			var condition string
			condition, args = t.Dialect.bound(t, operator, key, args)
			conditions = append(conditions, condition)
		}
	}
	bound(">", query.After)
	bound("<=", query.Through)
	if query.Where != "" {
		conditions = append(conditions, "("+query.Where+")")
	}
	return fmt.Sprintf("%s %s FROM %s WHERE %s ORDER BY %s LIMIT %d OFFSET %d", t.Dialect.orderedSelect(), t.selectList(query),
		t.From(), strings.Join(conditions, " AND "), t.KeyList(Column.sorted), cmp.Or(query.Limit, defaultPageRows), query.Offset), args
}

// nullKey returns the condition that part of the key is NULL.
func (t *Table) nullKey() string {
	var conditions []string
	for _, c := range t.Key {
		if !c.NotNull {
			conditions = append(conditions, c.Ref()+" IS NULL")
		}
	}
	return cmp.Or(strings.Join(conditions, " OR "), "1 = 0")
}

// NullKeys counts the rows that paging cannot reach and that meet an optional condition.
func (t *Table) NullKeys(ctx context.Context, q Querier, where string) (count int64, err error) {
	query := fmt.Sprintf("SELECT count(*) FROM %s WHERE (%s) AND (%s)", t.From(), t.nullKey(), cmp.Or(where, "1 = 1"))
	err = q.QueryRowContext(ctx, query).Scan(&count)
	return count, err
}
