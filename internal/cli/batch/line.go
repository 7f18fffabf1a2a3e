package batch

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"
)

// request is one line of input. Bytes are base64, and nil if the field is absent.
type request struct {
	Op         string    `json:"op"`
	Reference  reference `json:"reference"`
	Plaintext  []byte    `json:"plaintext"`
	Text       *string   `json:"text"`
	Ciphertext []byte    `json:"ciphertext"`
	AAD        []byte    `json:"aad"`
	AADText    string    `json:"aad_text"`
}

// A reference is a string or a number, in its JSON encoding. A number is returned digit
// for digit, since float64 would round a 64-bit row ID.
type reference []byte

func (r reference) MarshalJSON() ([]byte, error) { return r, nil }

func (r *reference) UnmarshalJSON(b []byte) (err error) {
	var text string
	switch {
	case b[0] == '-' || '0' <= b[0] && b[0] <= '9':
		*r = bytes.Clone(b)
	case json.Unmarshal(b, &text) != nil:
		err = errors.New("reference must be a string or a number")
	case text != "":
		*r, err = json.Marshal(text)
	}
	return err
}

// trimLine removes surrounding space, and the byte order mark that concatenating files
// leaves at the start of a line.
func trimLine(line []byte) []byte { return bytes.TrimSpace(bytes.TrimPrefix(line, []byte("\ufeff"))) }

// fieldError restates a decoding error without Go's type names.
func fieldError(err error) error {
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Errorf("%s must be a string", wrong.Field)
	}
	if _, ok := errors.AsType[base64.CorruptInputError](err); ok {
		return fmt.Errorf("plaintext, ciphertext and aad must be padded base64 (for text, use text or aad_text): %w", err)
	}
	return err
}

// fields are the fields of an input line. Those in passedOver are ignored: result lines
// have them, and so can be used as input.
var (
	fields     = []string{"op", "reference", "plaintext", "text", "ciphertext", "aad", "aad_text"}
	passedOver = []string{"index", "author", "author_name"}
)

// checkJSON refuses input that the standard decoder would silently change or choose from:
// text that is not UTF-8, half surrogate pairs, repeated keys, and keys that differ only
// in case.
func checkJSON(line []byte) error {
	if !utf8.Valid(line) {
		return errors.New("the line is not UTF-8; save the file as UTF-8, or give bytes as base64 in plaintext")
	}
	d := json.NewDecoder(bytes.NewReader(line))
	d.UseNumber() // a range error would quote the whole number
	if t, err := d.Token(); err != nil || t != json.Delim('{') {
		return errors.New("not a JSON object; the input must have one object per line")
	}
	seen := map[string]bool{}
	for d.More() {
		t, err := d.Token()
		if err != nil {
			return fmt.Errorf("not a JSON object: %w", err)
		}
		key := t.(string)
		if seen[key] || !slices.Contains(fields, key) && !slices.Contains(passedOver, key) {
			return fmt.Errorf("unknown or repeated field %.80q", key)
		}
		seen[key] = true
		var v json.RawMessage
		if err := d.Decode(&v); err != nil {
			return fmt.Errorf("not a JSON object: %w", err)
		}
		var s string
		if json.Unmarshal(v, &s) == nil && strings.ContainsRune(s, utf8.RuneError) && !bytes.ContainsRune(v, utf8.RuneError) &&
			!bytes.Contains(bytes.ToLower(v), []byte(`\ufffd`)) {
			return fmt.Errorf("field %q is not Unicode text; give bytes as base64 in plaintext", key)
		}
	}
	if _, err := d.Token(); err != nil {
		return errors.New("not a JSON object")
	}
	if _, err := d.Token(); err != io.EOF {
		return errors.New("more than one JSON value on the line")
	}
	return nil
}

// decodeLine reads any valid line, and explains an invalid one.
func decodeLine(line []byte) (l request, err error) {
	if err = checkJSON(line); err == nil {
		err = fieldError(json.Unmarshal(line, &l))
	}
	return l, err
}

func (b *batch) parse(line []byte) (l request, which int, err error) {
	if len(line) > maxLine {
		return l, 0, fmt.Errorf("the line is longer than %d bytes", maxLine)
	}
	line = trimLine(line)
	l, scanned := b.scanner.scan(line)
	if !scanned {
		if l, err = decodeLine(line); err != nil {
			return l, 0, err
		}
	}
	op := l.Op
	if op == "" {
		op = b.Op
	}
	if b.Op != "" && op != b.Op {
		return l, 0, fmt.Errorf("op is %.80q in a batch to %s", op, b.Op)
	}
	which = slices.Index(Ops[:], op)
	switch {
	case which < 0:
		return l, 0, errors.New("op must be encrypt, decrypt or rewrap")
	case which == encrypting && (l.Plaintext == nil) == (l.Text == nil):
		return l, 0, errors.New("to encrypt, give plaintext (base64) or text")
	case which == encrypting && l.Ciphertext != nil, which != encrypting && (l.Plaintext != nil || l.Text != nil):
		return l, 0, fmt.Errorf("a line to %s has fields of another operation", op)
	case which != encrypting && l.Ciphertext == nil:
		return l, 0, fmt.Errorf("to %s, give ciphertext (base64)", op)
	}
	if len(l.AAD) > 0 && l.AADText != "" {
		return l, 0, errors.New("give aad (base64) or aad_text, not both")
	}
	return l, which, nil
}
