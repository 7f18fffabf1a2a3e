package armor

import (
	"bytes"
	"fmt"
	"io"
	"math/bits"
	"slices"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/tae/tae/internal/base/lazyregexp"
)

const (
	maxCounted = 64 << 20 // bytes of a counted string whose length can be corrected
	maxCounts  = 32       // counted strings within each other
	lookbehind = 256      // bytes that the longest prefix takes
	maxRecord  = 16 << 10 // bytes before a value in a record of CBOR or Protocol Buffers that passes for text
)

var errLength = fmt.Errorf("%w: its length changes, and the text before it states a length that cannot be corrected; rotate it through the program that owns the data", ErrEmbedded)

// An output writes a rewritten document and keeps its length prefixes true. Where the syntax
// leaves no doubt, in PHP's serialization and Redis's protocol, it corrects them, and so holds
// text back until their strings end. It refuses a change of length behind any other prefix.
type output struct {
	dst    io.Writer
	held   []byte
	counts []count // the strings that have begun and not ended, outermost first
	deep   bool    // a string was not tracked because of maxCounts
	fixed  bool    // no value changes its length, so no string is tracked
	cut    bool    // held no longer has the start of the document

	charset
	recoded []recodedString // as counts
}

// A count is a length prefix.
type count struct {
	at, digits int // in held; at is negative for a string beyond maxCounted
	length     int
	terminator byte
	old, new   meter
}

// Write copies text that stays as it is.
func (w *output) Write(text []byte) (int, error) {
	if w.fixed {
		w.held = append(w.held, text...)
		return len(text), w.release()
	}

	endsPrefix := &plainEnds
	if w.mayRecode(text) {
		endsPrefix = &recodedEnds
	}

	for rest := text; len(rest) > 0; {
		n := 1
		if len(w.counts) == 0 && len(w.recoded) == 0 {
			for n < len(rest) && !endsPrefix[rest[n-1]] {
				n++
			}
		}
		c := rest[n-1]
		w.held, rest = append(w.held, rest[:n]...), rest[n:]
		if err := w.measure(c); err != nil {
			return 0, err
		}
		if len(w.recoded) > 0 && !w.measureRecoded(c) {
			return 0, errLength
		}
		if endsPrefix[c] {
			w.open()
		}
	}
	return len(text), w.release()
}

// The bytes that may end a prefix.
var (
	plainEnds   = [256]bool{'"': true, '{': true, '\n': true}
	recodedEnds = [256]bool{'"': true, '{': true, '\n': true, ';': true, '2': true}
)

// measure adds a byte to every open string, and closes those that it ends.
func (w *output) measure(c byte) error {
	for i := len(w.counts) - 1; i >= 0; i-- {
		k := &w.counts[i]
		if c == '"' && k.at >= 0 && k.old == (meter{}) && len(w.held) == k.at+k.digits+len(`:""`) {
			k.old.doubled, k.new.doubled = true, true
			continue
		}
		last := k.old.add(c)
		if k.new.add(c); k.old.n <= k.length {
			continue
		}
		if change := k.new.n - k.old.n; change != 0 {
			if k.at < 0 || k.old.n != k.length+1 || last != k.terminator || i != len(w.counts)-1 {
				return errLength
			}
			digits := strconv.AppendInt(nil, int64(k.length+change), 10)
			w.held = slices.Replace(w.held, k.at, k.at+k.digits, digits...)
			for outer := range i {
				w.counts[outer].new.n += len(digits) - k.digits
			}
		}
		w.counts = slices.Delete(w.counts, i, i+1)
	}
	return nil
}

var phpClass = lazyregexp.New(`C:\d+:(\\*)"[^"]*":$`)

// open begins a string if the held text ends with a prefix: s:N:" or C:n:"class":N:{ of
// PHP, or $N of Redis.
func (w *output) open() {
	tail := w.held[max(len(w.held)-lookbehind, 0):]
	opener, text := tail[len(tail)-1], tail[:len(tail)-1]
	if w.zeros > 0 || opener == ';' || opener == '2' {
		w.openRecoded(tail)
		return
	}
	separator, backslashes := ":", 0
	if opener == '\n' {
		separator = "\r"
	}
	for opener == '"' && backslashes < maxBackslashes && hasSuffix(text, `\`) {
		text, backslashes = text[:len(text)-1], backslashes+1
	}
	if !hasSuffix(text, separator) {
		return
	}
	before, length := cutNumber(text[:len(text)-1])
	k := count{at: len(w.held) - len(tail) + len(before), digits: len(text) - 1 - len(before), length: length}
	switch {
	case length == 0:
		return
	case opener == '"' && hasSuffix(before, "s:"):
		k.terminator = '"'
	case opener == '\n' && hasSuffix(before, "\r\n$"):
		k.terminator = '\r'
	case opener == '{' && hasSuffix(before, `":`) && phpClass().Match(before):
		k.terminator, backslashes = '}', len(phpClass().FindSubmatch(before)[1])
	default:
		return
	}
	if length > maxCounted {
		k.at = -1
	}
	k.old.setDepth(backslashes)
	if k.new = k.old; len(w.counts) < maxCounts {
		w.counts = append(w.counts, k)
	} else {
		w.deep = true
	}
}

// cutNumber splits off the decimal number that text ends with, which is 0 if there is none.
func cutNumber(text []byte) (before []byte, n int) {
	before = bytes.TrimRight(text, "0123456789")
	if digits := text[len(before):]; 0 < len(digits) && len(digits) < 10 {
		n, _ = strconv.Atoi(string(digits))
	}
	return before, n
}

func hasSuffix(text []byte, suffix string) bool {
	return len(text) >= len(suffix) && string(text[len(text)-len(suffix):]) == suffix
}

// release writes what no open string needs any more, once that is worth a call.
func (w *output) release() error {
	n := len(w.held) - lookbehind
	if i := slices.IndexFunc(w.counts, func(k count) bool { return k.at >= 0 }); i >= 0 {
		n = min(n, w.counts[i].at)
	}
	if n < bufferSize/2 {
		return nil
	}
	_, err := w.dst.Write(w.held[:n])
	w.held, w.cut = append(w.held[:0], w.held[n:]...), true
	for i := range w.counts {
		w.counts[i].at -= min(n, max(w.counts[i].at, 0))
	}
	return err
}

func (w *output) close() error {
	if slices.ContainsFunc(w.counts, func(k count) bool { return k.old.n != k.new.n }) {
		return errLength
	}
	_, err := w.dst.Write(w.held)
	return err
}

// A replacement takes the new text of a value through Write, and the old through Read.
type replacement struct {
	out      *output
	src      io.Reader
	old, new int  // bytes
	stated   bool // the old length in bytes stands directly before the value

	// php is the length in a prefix directly before the value that no count corrects, or 0.
	// Only then are the value's characters counted.
	php                int
	oldChars, newChars meter
}

// replace begins the replacement of a value, which consists of the last written bytes and of src.
func (w *output) replace(written int, src *io.LimitedReader) *replacement {
	r := &replacement{out: w, src: src, old: written, new: written}
	if w.fixed {
		return r
	}
	start := max(len(w.held)-written, 0)
	before := w.held[max(len(w.held)-lookbehind, 0):start]
	var document []byte
	if !w.cut && start <= maxRecord {
		document = w.held[:start]
	}
	r.stated = statesLength(before, document, written+int(src.N))

	if corrected := len(w.counts) > 0 && w.counts[len(w.counts)-1].old.n == written; !corrected {
		r.php = statedByPHP(before)
		r.oldChars = meter{n: written / (w.zeros + 1), depth: len(r.oldChars.escapes)}
		r.newChars = r.oldChars
	}
	return r
}

func (r *replacement) Read(p []byte) (int, error) {
	n, err := r.src.Read(p)
	r.old += n
	if r.php > 0 {
		r.oldChars.addAll(withoutZeros(p[:n]))
	}
	for i := range r.out.counts {
		r.out.counts[i].old.addAll(p[:n])
	}
	for i := range r.out.recoded {
		r.out.recoded[i].old.addAll(p[:n])
	}
	return n, err
}

func (r *replacement) Write(p []byte) (int, error) {
	r.new += len(p)
	if r.php > 0 {
		r.newChars.addAll(withoutZeros(p))
	}
	for i := range r.out.counts {
		r.out.counts[i].new.addAll(p)
	}
	for i := range r.out.recoded {
		r.out.recoded[i].new.addAll(p)
	}
	r.out.held = append(r.out.held, p...)
	return len(p), r.out.release()
}

func (r *replacement) close() error {
	breaksPHP := r.oldChars.n == r.php && r.newChars.n != r.php
	if breaksPHP || r.new != r.old && (r.stated || r.out.deep || r.out.fixed) {
		return errLength
	}
	return nil
}

// A meter counts the bytes of a string whose document is itself quoted: up to three times with
// backslashes, as in JSON or a dump, or with doubled quotes, as in CSV.
type meter struct {
	n              int
	depth          int
	escapes        [3]escapeState
	doubled, quote bool
}

type escapeState struct {
	backslash bool
	digits    int // that \uXXXX still has
	code      rune
}

// setDepth prepares for a string whose quote has so many backslashes.
func (m *meter) setDepth(backslashes int) { m.depth = min(bits.Len(uint(backslashes)), len(m.escapes)) }

func (m *meter) addAll(text []byte) {
	for _, c := range text {
		m.add(c)
	}
}

// add returns the character that c completes, or 0.
func (m *meter) add(c byte) byte {
	if m.doubled && c == '"' {
		if m.quote = !m.quote; m.quote {
			return 0
		}
	}
	for i := range m.depth {
		switch e := &m.escapes[i]; {
		case e.digits > 0:
			digit, _ := strconv.ParseUint(string(rune(c)), 16, 4)
			if e.code, e.digits = e.code<<4|rune(digit), e.digits-1; e.digits > 0 {
				return 0
			}
			if utf16.IsSurrogate(e.code) {
				m.n += utf8.UTFMax / 2
				return 0
			} else if e.code >= utf8.RuneSelf {
				m.n += utf8.RuneLen(e.code)
				return 0
			}
			c = byte(e.code)
		case e.backslash && c == 'u':
			*e = escapeState{digits: 4}
			return 0
		case e.backslash:
			e.backslash = false
		case c == '\\':
			e.backslash = true
			return 0
		}
	}
	m.n++
	return c
}
