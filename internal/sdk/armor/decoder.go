package armor

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"strings"
)

const (
	magic64 = "iVRBRQ0KGg" // how every object begins in base64

	maxLine = 64 << 10 // characters in a line of armor
	// maxWrapped is the widest line of bare base64 that is taken to continue on the next
	// line. No whole object is this short.
	maxWrapped = 160
	// longWord is the length from which a word is taken for base64 and not for prose.
	longWord = 40
)

var (
	strict   = base64.StdEncoding.Strict()
	alphabet = func() (is [256]bool) {
		for _, c := range "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/" {
			is[c] = true
		}
		return is
	}()
)

// wordLen returns the length of the base64, with its padding, at the start of text.
func wordLen(text []byte) (n int) {
	for n < len(text) && alphabet[text[n]] {
		n++
	}
	for n < len(text) && text[n] == '=' {
		n++
	}
	return n
}

// gapLen returns the length of what may stand between two lines at the start of text:
// white space, no-break spaces, mail quoting, comment signs and JSON's line endings.
func gapLen(text []byte) (n int) {
	for n < len(text) {
		switch {
		case strings.IndexByte(" \t\r\n>#\xc2\xa0", text[n]) >= 0:
			n++
		case hasPrefix(text[n:], `\n`), hasPrefix(text[n:], `\r`):
			n += 2
		default:
			return n
		}
	}
	return n
}

func hasPrefix(text []byte, prefix string) bool {
	return len(text) >= len(prefix) && string(text[:len(prefix)]) == prefix
}

// A layout is where an object's base64 stands and how it is broken into lines.
type layout struct {
	start, end int64 // offsets of the first character and behind the last
	zeros      int
	width      int    // of the first line; 0 if it is the only one
	gap        string // between the first two lines
	escapes    [len(escapable)]string
}

// A decoder reads the base64 of one object and records its layout.
type decoder struct {
	layout
	src *source
	// atGap handles text that is not base64. It consumes some, or returns why the object
	// ends: io.EOF if it is complete.
	atGap func(d *decoder, text []byte) error

	lines, column int
	padded        bool
	ambiguous     bool // the object may continue in a way that is not understood

	pending []byte // characters that do not yet make a group of four
	plain   []byte // decoded and not yet read
	buf     [lookahead]byte
	err     error
}

func newDecoder(src *source, atGap func(*decoder, []byte) error) *decoder {
	return &decoder{src: src, atGap: atGap, layout: layout{start: src.position(), zeros: src.zeros}}
}

// bareDecoder is newDecoder for bare base64. It reuses the memory of its previous result.
func bareDecoder(src *source) *decoder {
	d := &src.bare
	pending := d.pending[:0]
	*d = *newDecoder(src, untilOtherText)
	d.pending = pending
	return d
}

func (d *decoder) Read(p []byte) (n int, err error) {
	for n < len(p) && (len(d.plain) > 0 || d.err == nil) {
		if len(d.plain) == 0 {
			d.err = d.step()
		}
		m := copy(p[n:], d.plain)
		d.plain, n = d.plain[m:], n+m
	}
	if n > 0 || len(p) == 0 {
		return n, nil
	}
	return 0, d.err
}

func (d *decoder) malformed(problem string) error {
	return fmt.Errorf("%w: line %d of the base64 %s", ErrArmor, d.lines+1, problem)
}

func (d *decoder) step() error {
	text := d.src.chars()
	if err := d.src.failure(); err != nil {
		return err
	}
	if n := wordLen(text); n > 0 {
		return d.decode(text[:n], n)
	}
	if n, i := escapeAt(text); n > 0 && !d.padded {
		d.escapes[i] = string(text[:n])
		return d.decode([]byte{escapable[i]}, n)
	}
	err := d.atGap(d, unescape(text)) // it consumes only what precedes the first escape
	if err == io.EOF && len(d.pending) > 0 {
		return fmt.Errorf("%w: the base64 is incomplete or contains other characters", ErrArmor)
	}
	return err
}

// decode consumes a word that takes length characters of the source.
func (d *decoder) decode(word []byte, length int) error {
	if d.padded {
		return d.malformed("continues after the padding")
	}
	d.pending = append(d.pending, word...)
	d.src.skip(length)
	d.column, d.end = d.column+len(word), d.src.offset
	whole := len(d.pending) &^ 3
	n, err := strict.Decode(d.buf[:], d.pending[:whole])
	d.plain, d.padded = d.buf[:n], n%3 != 0
	d.pending = append(d.pending[:0], d.pending[whole:]...)
	if err != nil {
		return d.malformed("has invalid padding")
	}
	return nil
}

// nextLine consumes a gap of n characters.
func (d *decoder) nextLine(text []byte, n int) {
	if d.column > 0 {
		if d.lines == 0 && wordLen(text[n:]) > 0 {
			d.width, d.gap = d.column, string(text[:n])
		}
		d.lines, d.column = d.lines+1, 0
	}
	d.src.skip(n)
}

// untilEndLine delimits an armored object.
func untilEndLine(d *decoder, text []byte) error {
	switch n := gapLen(text); {
	case d.column > maxLine:
		return d.malformed(fmt.Sprintf("has %d characters, the limit is %d; restore its line breaks", d.column, maxLine))
	case n > 0:
		d.nextLine(text, n)
		return nil
	case hasPrefix(text, end):
		d.src.skip(len(end))
		return io.EOF
	case len(text) == 0, hasPrefix(text, "--"):
		return fmt.Errorf("%w: the line %s is missing", ErrArmor, end)
	}
	return d.malformed(fmt.Sprintf("contains %+q", text[:1]))
}

// untilEOF delimits an object whose extent is known from an earlier scan.
func untilEOF(d *decoder, text []byte) error {
	if len(text) == 0 {
		return io.EOF
	}
	return untilEndLine(d, text)
}

// untilOtherText delimits bare base64, which has nothing to mark its end.
func untilOtherText(d *decoder, text []byte) error {
	n := gapLen(text)
	next := text[n:]
	if hasPrefix(next, magic64) {
		return io.EOF
	}
	word := wordLen(next)
	if d.padded {
		d.ambiguous = word >= longWord // quoted-printable breaks lines with "="
		return io.EOF
	}
	fullLine := d.lines == 0 && d.column <= maxWrapped || d.column == d.width
	sameGap := d.lines == 0 || string(text[:n]) == d.gap
	alone := word > 0 && (word == len(next) || next[word-1] == '=' && word%4 == 0 || next[word] == text[0] || strings.IndexByte("\r\n\"'<", next[word]) >= 0)
	if fullLine && sameGap && alone && word <= d.column {
		d.nextLine(text, n)
		return nil
	}
	d.ambiguous = fullLine && word > 0 || alone && word%4 == 0 || mayContinue(text)
	return io.EOF
}

// mayContinue reports whether the text after some base64 looks like more of it: escaped,
// in the URL alphabet, or in another string literal.
func mayContinue(text []byte) bool {
	for _, escape := range []string{"-", "_", "%", "&#", `\u`, `\\`, "\\\n", "\\\r"} {
		if hasPrefix(text, escape) {
			return true
		}
	}
	next := bytes.TrimLeft(text, " \t\r\n\"'`+,.|/*;\\")
	return wordLen(next) >= longWord && !hasPrefix(next, magic64)
}

// openBlock returns the decoder of the block at whose BEGIN marker src stands, or nil if
// the text only mentions the marker.
func openBlock(src *source) *decoder {
	src.skip(len(begin))
	for n := gapLen(src.chars()); n > 0; n = gapLen(src.chars()) {
		src.skip(n)
	}
	if text := src.chars(); !hasPrefix(text, magic64[:4]) && wordLen(text) < longWord {
		return nil
	}
	return newDecoder(src, untilEndLine)
}
