package armor

import (
	"bytes"
	"cmp"
	"html"
	"net/url"
	"slices"
	"unicode/utf16"
	"unicode/utf8"
)

// A string of PHP's is recoded if it stands in wide text, or its quotes are entities or codes. Its
// length counts bytes that the document no longer has, so it is never corrected, and must not change.
// Other text may resemble its prefix, and logs cut strings short, so only its end shows that it is one.

const maxRecoded = 8 // open strings

type recodedString struct {
	length   int
	old, new recodedMeter
}

var (
	codedQuotes   = []string{"&quot;", "&#34;", "&#034;", "&#x22;", `\u0022`, "%22"}
	recodedQuotes = append([]string{`""`, `"`}, codedQuotes...)
)

// mayRecode is a fast filter. It is false only if no prefix of such a string ends in the text that is written next.
func (w *output) mayRecode(text []byte) bool {
	if w.zeros > 0 {
		return true
	}
	if !mayBeginPrefix(w.held[max(len(w.held)-lookbehind, 0):]) && !mayBeginPrefix(text) {
		return false
	}
	begun := bytes.ContainsAny(w.held[max(len(w.held)-len("&quot"), 0):], `&\%`)
	return begun || slices.ContainsFunc(codedQuotes, func(quote string) bool { return bytes.Contains(text, []byte(quote)) })
}

// mayBeginPrefix reports whether text has "s:" and a digit, or ends with a part of that.
func mayBeginPrefix(text []byte) bool {
	for {
		_, after, found := bytes.Cut(text, []byte("s:"))
		if !found {
			return hasSuffix(text, "s")
		}
		if len(after) == 0 || '0' <= after[0] && after[0] <= '9' {
			return true
		}
		text = after
	}
}

// openRecoded begins such a string if tail ends with s:N: and a quote.
func (w *output) openRecoded(tail []byte) {
	for _, quote := range recodedQuotes {
		text, ok := cutChars(tail, quote)
		if !ok {
			continue
		}
		number, ok := cutChars(bytes.TrimRight(text, "\\\x00"), ":")
		if !ok {
			return
		}
		before := bytes.TrimRight(number, "0123456789\x00")
		if _, ok := cutChars(before, "s:"); !ok {
			return
		}

		m := recodedMeter{meter: meter{doubled: quote == `""`}, charset: w.charset, lead: quote[0], last: '"'}
		m.setDepth(bytes.Count(tail[len(number):], []byte(`\`)))
		if !w.bigEndian {
			m.skip = w.zeros
		}
		if len(w.recoded) == maxRecoded { // most will never end; keep the outermost and the latest
			w.recoded = slices.Delete(w.recoded, maxRecoded/2, maxRecoded/2+1)
		}
		_, length := cutNumber(withoutZeros(number[len(before):]))
		w.recoded = append(w.recoded, recodedString{length: length, old: m, new: m})
		return
	}
}

// measureRecoded is measure for such strings. It is false if c ends one whose length has changed.
func (w *output) measureRecoded(c byte) bool {
	for i := len(w.recoded) - 1; i >= 0; i-- {
		k := &w.recoded[i]
		k.old.add(c)
		k.new.add(c)

		switch excess := k.old.n - len(`";`) - k.length; {
		case excess > k.old.slack: // it was no string
		case excess < 0 || !k.old.terminated:
			continue
		case excess == 0 && k.new.n != k.old.n, excess > 0 && k.new.n-k.new.slack != k.old.n-k.old.slack:
			return false
		}
		w.recoded = slices.Delete(w.recoded, i, i+1)
	}
	return true
}

// cutChars is bytes.CutSuffix for text that may be wide.
func cutChars(text []byte, suffix string) (before []byte, ok bool) {
	for ; len(text) > 0 && suffix != ""; text = text[:len(text)-1] {
		if c := text[len(text)-1]; c == suffix[len(suffix)-1] {
			suffix = suffix[:len(suffix)-1]
		} else if c != 0 {
			break
		}
	}
	return text, suffix == ""
}

// A charset is UTF-8, UTF-16 or UTF-32.
type charset struct {
	zeros     int
	bigEndian bool
}

// A recodedMeter also undoes wide characters, and entities or a URL's codes if the quote was one.
type recodedMeter struct {
	meter
	charset
	lead   byte // the quote's first character
	skip   int  // zeros of the quote that are still to come
	unit   rune
	filled int    // bytes of unit
	code   string // what has been read of an entity or a code

	// slack is by how much n may be too high, through what the quote does not show: more escapes,
	// converted line ends, or an original with one byte for each character.
	slack      int
	last       byte
	terminated bool // the text so far ends with ";
}

func (m *recodedMeter) addAll(text []byte) {
	for _, c := range text {
		m.add(c)
	}
}

func (m *recodedMeter) add(c byte) {
	switch {
	case m.zeros == 0:
		m.addNarrow(c)
		return
	case m.skip > 0:
		m.skip--
		return
	case m.bigEndian:
		m.unit = m.unit<<8 | rune(c)
	default:
		m.unit |= rune(c) << (8 * m.filled)
	}
	m.filled++
	if m.filled <= m.zeros {
		return
	}

	if utf16.IsSurrogate(m.unit) {
		m.unit = utf8.RuneSelf // which takes two bytes, as half a pair does
	}
	for _, c := range []byte(string(m.unit)) {
		m.addNarrow(c)
	}
	m.unit, m.filled = 0, 0
}

func (m *recodedMeter) addNarrow(c byte) {
	if c == m.lead && (c == '&' || c == '%') {
		m.endCode(m.code)
	} else if m.code == "" {
		m.addDecoded(c)
		return
	}

	m.code += string([]byte{c})
	switch {
	case m.lead == '%' && len(m.code) == len("%22"):
		decoded, _ := url.PathUnescape(m.code) // an invalid code stands for itself
		m.endCode(cmp.Or(decoded, m.code))
	case c == ';' || len(m.code) == len("&#x10FFFF;"):
		m.endCode(html.UnescapeString(m.code))
	}
}

func (m *recodedMeter) endCode(decoded string) {
	for _, c := range []byte(decoded) {
		m.addDecoded(c)
	}
	m.code = ""
}

func (m *recodedMeter) addDecoded(c byte) {
	before := m.n
	c = m.meter.add(c)
	switch size := m.n - before; {
	case size == 0:
		return
	case size > 1:
		m.slack += size - 1
	case c == '&':
		m.slack += len("#039;")
	case c == 'u' && m.last == '\\':
		m.slack += len("002B")
	case c == '\\', c == '\r', !utf8.RuneStart(c), c == m.last && (c == '"' || c == '\''):
		m.slack++
	}
	m.last, m.terminated = c, m.last == '"' && c == ';'
}
