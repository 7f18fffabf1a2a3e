package column

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/sql/sqltable"
)

// timeTypes are the PostgreSQL key types whose text depends on session settings.
var timeTypes = map[string]Type{"date": Date, "timestamp without time zone": Timestamp, "timestamp with time zone": Timestamp}

// keyTimes gives the type of each such part of a key, by position.
type keyTimes map[int]Type

func keyTimesOf(t *sqltable.Table) (keyTimes, error) {
	times := keyTimes{}
	for i, c := range t.Key {
		switch {
		case c.Kind != sqltable.JSON && !c.NeedsPin():
		case timeTypes[c.Type] == "":
			return nil, invalid("key column %q has type %s; choose a key of integers, text, bytes, UUIDs, dates or timestamps", c.Name, c.Type)
		default:
			times[i] = timeTypes[c.Type]
		}
	}
	return times, nil
}

// canonical returns a key with its times as the text to which cells are bound.
func (times keyTimes) canonical(key sqltable.Key) (sqltable.Key, error) {
	if len(times) == 0 {
		return key, nil
	}
	key = slices.Clone(key)
	for i, part := range key {
		kind := times[i]
		if kind == "" || part == nil {
			continue
		}
		encoded, err := kind.encode(part)
		if err != nil {
			return nil, fmt.Errorf("key: %w", err)
		}
		layout := "2006-01-02T15:04:05.000000Z"
		if kind == Date {
			layout = time.DateOnly
		}
		key[i] = kind.decode(encoded).(time.Time).Format(layout)
	}
	return key, nil
}

// encode appends a key as it appears in associated data.
func (times keyTimes) encode(b []byte, key sqltable.Key) ([]byte, error) {
	key, err := times.canonical(key)
	if err != nil {
		return nil, err
	}
	return appendKey(b, key)
}

// isoText returns a PostgreSQL value as text, and a time in ISO 8601 under any DateStyle.
func isoText(expression string) string { return "(to_json(" + expression + ") #>> '{}')" }

// readKey is Column.Read for the application's sessions, whose settings are not pinned.
func readKey(c sqltable.Column) string {
	if c.NeedsPin() {
		return isoText(c.Ref())
	}
	return readWidened(c)
}

// readWidened is Column.Read with the same type before and after an integer is widened. PostgreSQL
// fails a prepared statement whose result has changed its type.
func readWidened(c sqltable.Column) string {
	if c.Kind == sqltable.Integer {
		return c.Read() + "::bigint"
	}
	return c.Read()
}

// readAs applies readKey to another expression of the column's type.
func readAs(c sqltable.Column, expression string) string {
	return strings.Replace(readKey(c), c.Ref(), expression, 1)
}

// sortKey returns an expression that sorts a key column as compareKeys does.
func sortKey(c sqltable.Column) string {
	switch c.Kind {
	case sqltable.Dynamic:
		return c.Ref() + " COLLATE BINARY"
	case sqltable.Text:
		return c.Read() + ` COLLATE "C"`
	}
	return c.Ref()
}

// compareKeys orders canonical keys. As in SQLite, integers precede text, and text bytes.
func compareKeys(a, b sqltable.Key) int {
	sortable := func(part any) string {
		switch v := part.(type) {
		case int64:
			return "1"
		case string:
			return "2" + v
		}
		return "3" + string(cellBytes(part))
	}
	return slices.CompareFunc(a, b, func(a, b any) int {
		first, firstIsInt := a.(int64)
		second, secondIsInt := b.(int64)
		if firstIsInt && secondIsInt {
			return cmp.Compare(first, second)
		}
		return strings.Compare(sortable(a), sortable(b))
	})
}

func (s *schema) sharedKey(key sqltable.Key) error {
	return invalid("several rows of table %q have the key %s; choose a unique key", s.Name, key)
}
