package textfile

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestEncodings(t *testing.T) {
	const text = "aé\r\n😀"
	const le, be = "a\x00\xe9\x00\r\x00\n\x00\x3d\xd8\x00\xde", "\x00a\x00\xe9\x00\r\x00\n\xd8\x3d\xde\x00"
	for _, raw := range []string{text, utf8BOM + text, le, "\xff\xfe" + le, be, "\xfe\xff" + be} {
		if err := iotest.TestReader(NewReader(iotest.OneByteReader(strings.NewReader(raw))), []byte(text)); err != nil {
			t.Errorf("%q: %v", raw, err)
		}
		if got, err := Decode([]byte(raw)); string(got) != "aé\n😀" || err != nil {
			t.Errorf("%q: %q, %v", raw, got, err)
		}
	}
	for _, raw := range []string{"\xff\xfea", "\xff\xfe\x3d\xd8", "\xff\xfe\x3d\xd8a\x00", "\xfe\xff\xde\x00\x00a", "\xff\xfe\x00\x00"} {
		if got, err := Decode([]byte(raw)); !errors.Is(err, ErrEncoding) {
			t.Errorf("%q: %q, %v", raw, got, err)
		}
	}
}

// The writer of a pipe may wait for the response to a line before it sends another.
func TestReaderDoesNotReadAhead(t *testing.T) {
	for _, enc := range []Encoding{UTF8, UTF16LE} {
		next := strings.NewReader("next")
		line := make([]byte, 100)
		n, err := io.ReadAtLeast(NewReader(io.MultiReader(bytes.NewReader(enc.Encode([]byte("{}\n"))), next)), line, 3)
		if string(line[:n]) != "{}\n" || err != nil || next.Len() != 4 {
			t.Errorf("%v: %q, %v, %d bytes unread", enc, line[:n], err, next.Len())
		}
	}
}

func TestReadExactLimit(t *testing.T) {
	if got, err := ReadExact(strings.NewReader("ab\r\n"), 4); string(got) != "ab\r\n" || err != nil {
		t.Errorf("at the limit: %q, %v", got, err)
	}
	long := strings.NewReader("0123456789")
	if _, err := ReadExact(long, 4); !errors.Is(err, ErrTooLarge) || long.Len() != 5 {
		t.Errorf("past the limit: %v, %d bytes unread", err, long.Len())
	}
}

func TestHint(t *testing.T) {
	for raw, want := range map[string]string{
		"":              "",
		"a b":           "",
		"a\n":           "ends with a line ending (LF)",
		"a \r\n":        "has leading or trailing white space and ends with a line ending (CRLF)",
		utf8BOM + "a":   "begins with a byte order mark (BOM)",
		"\xff\xfea\x00": "is encoded as UTF-16LE",
	} {
		if got := Hint([]byte(raw)); got != want {
			t.Errorf("%q: %q, want %q", raw, got, want)
		}
	}
}

// Decoding loses nothing: whatever is accepted encodes to the same bytes.
func FuzzReader(f *testing.F) {
	for _, seed := range []string{"", "a", utf8BOM, "\xff\xfea\x00", "\xfe\xff\xd8\x3d\xde\x00"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		enc, bom := Detect(raw)
		text, err := io.ReadAll(NewReader(bytes.NewReader(raw)))
		if errors.Is(err, ErrEncoding) && enc != UTF8 {
			return
		}
		if err != nil || !bytes.Equal(enc.Encode(text), raw[bom:]) {
			t.Fatalf("%v: %q, %v", enc, text, err)
		}
	})
}
