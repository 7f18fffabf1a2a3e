package batch

import (
	"bytes"
	"encoding/base64"
	"slices"
	"unicode/utf8"

	"github.com/tae/tae/internal/base/plainjson"
)

// A lineScanner reads the usual input line of a batch: known fields whose values are
// unsigned integers or strings without escapes. It gives up on anything else, valid or not,
// and leaves that to decodeLine. FuzzScanLine checks that the two agree.
type lineScanner struct {
	rest    []byte
	decoded []byte // the base64 values since the last reset
}

var knownFields = slices.Concat(fields, passedOver)

// reset invalidates the lines scanned so far and reuses their memory.
func (s *lineScanner) reset() { s.decoded = s.decoded[:0] }

// scan returns fields that refer to line and to the scanner's memory.
func (s *lineScanner) scan(line []byte) (l request, ok bool) {
	if s.rest = line; !s.take('{') {
		return l, false
	}
	for seen := 0; ; {
		key, ok := s.quoted()
		at := slices.IndexFunc(knownFields, func(name string) bool { return name == string(key) })
		if !ok || at < 0 || seen&(1<<at) != 0 || !s.take(':') || !s.field(&l, knownFields[at]) {
			return l, false
		}
		if seen |= 1 << at; !s.take(',') {
			return l, s.take('}') && len(s.rest) == 0
		}
	}
}

func (s *lineScanner) field(l *request, name string) (ok bool) {
	switch name {
	case "plaintext":
		l.Plaintext, ok = s.base64()
	case "ciphertext":
		l.Ciphertext, ok = s.base64()
	case "aad":
		l.AAD, ok = s.base64()
	case "text":
		l.Text = new(string)
		*l.Text, ok = s.text()
	case "aad_text":
		l.AADText, ok = s.text()
	case "op":
		l.Op, ok = s.text()
	case "reference":
		l.Reference, ok = s.literal()
	default:
		_, ok = s.literal()
	}
	return ok
}

func (s *lineScanner) base64() ([]byte, bool) {
	encoded, ok := s.quoted()
	// The decoder skips line ends, which JSON forbids in a string.
	if !ok || len(encoded) == 0 || bytes.IndexByte(encoded, '\r') >= 0 || bytes.IndexByte(encoded, '\n') >= 0 {
		return nil, false
	}
	start := len(s.decoded)
	var err error
	s.decoded, err = base64.StdEncoding.AppendDecode(s.decoded, encoded)
	return slices.Clip(s.decoded[start:]), err == nil
}

func (s *lineScanner) text() (string, bool) {
	value, ok := s.quoted()
	special := func(c byte) bool { return c < ' ' || c == '\\' }
	return string(value), ok && !slices.ContainsFunc(value, special) && utf8.Valid(value)
}

// literal returns the encoding of an unsigned integer or of a plain, nonempty string.
func (s *lineScanner) literal() ([]byte, bool) {
	s.skipSpaces()
	start := s.rest
	if digits := slices.IndexFunc(start, func(c byte) bool { return c < '0' || c > '9' }); digits > 0 {
		s.rest = start[digits:]
		return start[:digits], digits == 1 || start[0] != '0'
	}
	value, ok := s.quoted()
	return start[:len(start)-len(s.rest)], ok && len(value) > 0 && plainjson.Is(value)
}

// quoted returns the bytes between two quotes, unchecked.
func (s *lineScanner) quoted() (value []byte, ok bool) {
	if s.take('"') {
		value, s.rest, ok = bytes.Cut(s.rest, []byte(`"`))
	}
	return value, ok
}

// take consumes c if it is the next byte after any spaces.
func (s *lineScanner) take(c byte) bool {
	if s.skipSpaces(); len(s.rest) == 0 || s.rest[0] != c {
		return false
	}
	s.rest = s.rest[1:]
	return true
}

func (s *lineScanner) skipSpaces() {
	for len(s.rest) > 0 && s.rest[0] == ' ' {
		s.rest = s.rest[1:]
	}
}
