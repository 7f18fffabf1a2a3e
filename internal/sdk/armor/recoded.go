package armor

import (
	"bytes"
	"html"
	"slices"
	"unicode/utf16"
	"unicode/utf8"
)

// A string of PHP's is recoded if it stands in wide text, or its quotes are entities or codes. Its
// length counts bytes that the document no longer has, so it is never corrected, and must not change.

var (
	codedQuotes   = []string{"&quot;", "&#34;", "&#034;", "&#x22;", `\u0022`, "%22"}
	recodedQuotes = append([]string{`""`, `"`}, codedQuotes...)
)

// mayRecode is a fast filter. It is false only if no such quote ends in the text that is written next.
func (w *output) mayRecode(text []byte) bool {
	begun := bytes.ContainsAny(w.held[max(len(w.held)-len("&quot"), 0):], `&\%`)
	return w.zeros > 0 || begun || slices.ContainsFunc(codedQuotes, func(quote string) bool { return bytes.Contains(text, []byte(quote)) })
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

		r := recoding{quote: quote[0], charset: w.charset}
		if !w.bigEndian {
			r.filled = 1 // the quote's zeros are still to come
		}
		newMeter := func() meter { return meter{doubled: quote == `""`, recoding: new(r)} }
		k := count{at: -1, old: newMeter(), new: newMeter()}
		_, k.length = cutNumber(withoutZeros(number[len(before):]))
		if k.length > 0 {
			w.track(&k, bytes.Count(tail[len(number):], []byte(`\`)))
		}
		return
	}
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

// A recoding undoes wide characters, and entities or a URL's codes if the quote was one.
type recoding struct {
	quote byte // its first character
	charset
	unit   rune
	filled int    // bytes of unit
	escape string // what has been read of an entity or a code
}

// add returns how many bytes of UTF-8 c completes, and if that is one, the last character that wrote it.
func (r *recoding) add(c byte) (last byte, size int) {
	if r.zeros > 0 {
		if c, size = r.addWide(c); size != 1 {
			return 0, size
		}
	}
	beginsEscape := c == r.quote && (c == '&' || c == '%')
	if r.escape == "" && !beginsEscape {
		return c, 1
	}

	r.escape += string([]byte{c})
	switch {
	case r.quote == '%' && len(r.escape) == len("%22"):
		size = 1
	case c == ';' || len(r.escape) == len("&#x10FFFF;"):
		size = len(html.UnescapeString(r.escape))
	default:
		return 0, 0
	}
	r.escape = ""
	return c, size
}

func (r *recoding) addWide(c byte) (last byte, size int) {
	if r.bigEndian {
		r.unit = r.unit<<8 | rune(c)
	} else {
		r.unit |= rune(c) << (8 * r.filled)
	}
	r.filled++
	if r.filled <= r.zeros {
		return 0, 0
	}

	unit := r.unit
	r.unit, r.filled = 0, 0
	switch {
	case unit == 0:
		return 0, 0
	case utf16.IsSurrogate(unit):
		return 0, utf8.UTFMax / 2
	}
	return byte(unit), len(string(unit))
}
