package sqltable

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
)

// A Key holds the values of a row's key columns, ready to be passed as parameters. Each is
// an int64, a string, a []byte or, in SQLite, a float64. Other PostgreSQL types, such as
// uuid, are in their text form.
type Key []any

// String returns the key as printable UTF-8, such as 42,"eu",x00ff. ParseKey reverses it.
func (k Key) String() string {
	var b []byte
	for i, value := range k {
		if i > 0 {
			b = append(b, ',')
		}
		switch v := value.(type) {
		case int64:
			b = strconv.AppendInt(b, v, 10)
		case float64:
			b = strconv.AppendFloat(b, v, 'e', -1, 64)
		case string:
			b = strconv.AppendQuote(b, v)
		case []byte:
			b = hex.AppendEncode(append(b, 'x'), v)
		default:
			b = fmt.Appendf(b, "(%v)", v)
		}
	}
	return string(b)
}

// ParseKey reads the result of Key.String. It returns nil for "".
func (t *Table) ParseKey(text string) (Key, error) {
	if text == "" {
		return nil, nil
	}
	var key Key
	for rest, more := text, true; more; {
		field, err := strconv.QuotedPrefix(rest)
		if err != nil {
			field, _, _ = strings.Cut(rest, ",")
		}
		value, err := parseValue(field)
		if err != nil {
			break
		}
		key = append(key, value)
		rest, more = strings.CutPrefix(rest[len(field):], ",")
		if !more && rest == "" && len(key) == len(t.Key) {
			return key, nil
		}
	}
	return nil, fmt.Errorf("%q is not a key of table %s", text, t.SQL)
}

func parseValue(field string) (any, error) {
	switch {
	case strings.HasPrefix(field, `"`):
		return strconv.Unquote(field)
	case strings.HasPrefix(field, "x"):
		return hex.DecodeString(field[1:])
	case strings.ContainsAny(field, "eI"):
		return strconv.ParseFloat(field, 64)
	}
	return strconv.ParseInt(field, 10, 64)
}
