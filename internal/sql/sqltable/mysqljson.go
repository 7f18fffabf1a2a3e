package sqltable

import (
	"encoding/base64"
	"encoding/json"
	"strconv"
	"strings"

	"github.com/tae/tae/internal/base/lazyregexp"
)

// MySQL's JSON holds decimals, times and bytes, which become floats and strings if the text of
// a document is stored back. So a document is edited in place. In MariaDB, JSON is just text.

// jsonBytes begins the string as which MySQL prints bytes. The number is their column type.
var jsonBytes = lazyregexp.New(`base64:type\d+:`)

// sameDocument is holds, except for the column type of bytes, which an edit cannot choose.
func sameDocument(cell []byte, value any) bool {
	text, _ := value.(string)
	return jsonBytes().ReplaceAllString(string(cell), "base64:") == jsonBytes().ReplaceAllString(text, "base64:")
}

// newValue returns an expression for the New of a swap, and its parameters.
func (mysql) newValue(c Column, s *Swap) (string, []any) {
	if c.Kind != JSON {
		return c.Param(0), []any{s.New}
	}
	before, _ := s.Old.(string)
	after, _ := s.New.(string)
	e := jsonEdit{column: c.Ref(), before: jsonTokens(before), after: jsonTokens(after)}
	if !json.Valid([]byte(after)) || !e.compare("$", "$") {
		return "CAST(CONVERT(? USING utf8mb4) AS JSON)", []any{s.New}
	}
	value := c.Ref()
	if len(e.assignments) > 0 {
		value = "JSON_SET(" + value + ", " + strings.Join(e.assignments, ", ") + ")"
	}
	if len(e.removed) > 0 {
		value = "JSON_REMOVE(" + value + strings.Repeat(", ?", len(e.removed)) + ")"
	}
	return value, append(e.params, e.removed...)
}

func jsonTokens(text string) *json.Decoder {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	return d
}

// A jsonEdit turns a document into another that differs only in strings and member names.
type jsonEdit struct {
	column        string
	before, after *json.Decoder

	assignments []string // pairs of arguments of JSON_SET
	params      []any    // of the assignments
	removed     []any    // the paths of the old names of members
}

func (e *jsonEdit) assign(value string, params ...any) {
	e.assignments, e.params = append(e.assignments, "?, "+value), append(e.params, params...)
}

func (e *jsonEdit) next() (before, after json.Token, ok bool) {
	before, err := e.before.Token()
	after, otherErr := e.after.Token()
	return before, after, err == nil && otherErr == nil
}

// compare reads a value of each document, at these paths, and reports whether the one can be
// edited into the other.
func (e *jsonEdit) compare(from, to string) bool {
	before, after, ok := e.next()
	old, wasString := before.(string)
	text, isString := after.(string)
	switch {
	case !ok:
		return false
	case before != after && wasString && isString:
		e.replaceString(from, to, old, text)
		return true
	case before != after:
		return false
	case before != json.Delim('[') && before != json.Delim('{'):
		return true
	}
	for i := 0; e.before.More() && ok; i++ {
		if before == json.Delim('{') {
			ok = e.compareMember(from, to)
		} else {
			index := "[" + strconv.Itoa(i) + "]"
			ok = e.compare(from+index, to+index)
		}
	}
	before, after, closed := e.next()
	return ok && closed && before == after
}

func (e *jsonEdit) compareMember(from, to string) bool {
	before, after, ok := e.next()
	if _, named := after.(string); !ok || !named {
		return false
	}
	old, _ := json.Marshal(before)
	name, _ := json.Marshal(after)
	if before != after {
		e.assign("JSON_EXTRACT("+e.column+", ?)", to+"."+string(name), from+"."+string(old))
		e.removed = append(e.removed, to+"."+string(old))
	}
	return e.compare(from+"."+string(old), to+"."+string(name))
}

func (e *jsonEdit) replaceString(from, to, old, text string) {
	const asText = "CONVERT(? USING utf8mb4)"
	prefix := jsonBytes().FindString(old)
	if encoded, ok := strings.CutPrefix(text, prefix); ok && prefix != "" {
		// A string can look the same. Within arrays, both alternatives keep their types.
		if b, err := base64.StdEncoding.DecodeString(encoded); err == nil {
			e.assign("JSON_EXTRACT(IF(JSON_TYPE(JSON_EXTRACT("+e.column+", ?)) = 'STRING', JSON_ARRAY("+asText+"), JSON_ARRAY(CAST(? AS BINARY))), '$[0]')", to, from, text, b)
			return
		}
	}
	e.assign(asText, to, text)
}
