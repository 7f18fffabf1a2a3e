package armor

import (
	"bytes"
	"io"

	"github.com/tae/tae/internal/base/lazyregexp"
)

// signature matches what follows the payload of a signed token or cookie.
var signature = lazyregexp.New(`^(--|[.:])[\w+/-]{20}`)

// queryParameter matches what precedes a value in a URL's query. The old payload may have needed no
// escape, but a "+" in the new one would stand for a space.
var queryParameter = lazyregexp.New(`(\?|&|&amp;)[\w.%\[\]-]+=$`)

// A Transit is a value in the form vault:vN:, of Vault or of tae, in a document that is to be rewritten.
type Transit struct {
	// Object is for Rewriter.Replace, whose convert gets the payload. Its Err is ErrEmbedded if the
	// value cannot be replaced.
	Object
	// Text is the value as an application sends it, or nil if Err is set. It may have been cut short,
	// or run into other text: replace it only once it has decrypted.
	Text []byte
	// Vaults is set unless the payload begins as an object does.
	Vaults bool
}

// Transits returns the values that CountVaultValues sees, and tae's, in order. A value can be replaced
// if it is on one line, and in a form in which a rotation replaces tae's.
// If the document may hide others, the error is ErrCompressed.
func Transits(document []byte) ([]Transit, error) {
	var sightings []sighting
	content, err := findTransits(bytes.NewReader(document), func(s sighting) { sightings = append(sightings, s) })

	list := make([]Transit, len(sightings))
	for i, s := range sightings {
		next := int64(len(document))
		if i+1 < len(sightings) {
			next = sightings[i+1].offset
		}
		from, to := s.surroundings(next, int64(len(document)))
		list[i] = s.place(document[from:to], from, next, content)
	}
	return list, err
}

// surroundings returns the part of a document of this size that place needs, if the next value begins at next.
// Each reader fills a buffer, so it gets no more than it needs to judge what follows the value.
func (s sighting) surroundings(next, size int64) (from, to int64) {
	const before = 64 // characters
	charSize := int64(s.zeros + 1)
	return max(s.offset-before*charSize, 0), min(next+lookahead*charSize, size)
}

// place returns the value, given its surroundings, which begin at the offset from.
func (s sighting) place(surroundings []byte, from, next int64, content *textCheck) Transit {
	within := s
	within.offset -= from
	t, alone := within.delimit(surroundings)
	t.layout = t.movedBy(from)
	if t.versionAt != 0 {
		t.versionAt += from
	}

	// Binary formats have lengths and checksums that a replacement would invalidate.
	binary := content.binary || s.zeros != content.zeros
	if binary || !alone || t.end > next || needsOtherWriter(surroundings[:within.offset]) {
		t = Transit{Object: Object{Err: ErrEmbedded, layout: layout{start: s.offset}}}
	}
	t.Vaults = s.vaults
	return t
}

// needsOtherWriter reports whether the text before a value has a syntax that a Rewriter does not keep.
func needsOtherWriter(before []byte) bool { return queryParameter().Match(withoutZeros(before)) }

// delimit reads the value, and reports whether it stands alone.
func (s sighting) delimit(document []byte) (t Transit, alone bool) {
	src := newSource(bytes.NewReader(document[s.offset:]))
	defer src.release()
	src.zeros = s.zeros
	charSize := int64(s.zeros + 1)

	text := src.chars()
	afterVersion := bytes.TrimLeft(text[min(len(transitPrefix), len(text)):], "0123456789")
	switch {
	case hasPrefix(text, transitPrefix) && hasPrefix(afterVersion, ":"):
		prefix := text[:len(text)-len(afterVersion)+1]
		payloadAt := s.offset + int64(len(prefix))*charSize
		w := decodeWord(document[min(payloadAt, int64(len(document))):], s.zeros)
		t.Text = strict.AppendEncode(bytes.Clone(prefix), w.text)
		t.versionAt = s.offset + int64(len(transitPrefix))*charSize
		t.layout = w.movedBy(payloadAt)
		return t, w.text != nil && w.endsValue()

	case hasPrefix(text, transit64) && !continuesWord(s.before):
		w := decodeWord(document[s.offset:], s.zeros)
		prefix, _, whole := cutTransit(w.text)
		t.Text = w.text
		t.wrappedPrefix = prefix
		t.layout = w.movedBy(s.offset)
		return t, whole && w.endsValue()

	case hasSuffix(document[:s.offset], byteaPrefix):
		decoded, err := io.ReadAll(hexWord{src})
		prefix, _, whole := cutTransit(decoded)
		t.Text = decoded
		t.hex = hexOfText
		t.versionAt = s.offset + 2*int64(len(transitPrefix))
		t.layout = layout{start: s.offset + 2*int64(prefix), end: s.offset + src.offset}
		return t, err == nil && whole && endsBytea(src.chars())
	}
	return t, false
}

// endsValue reports whether the text after a word neither continues nor signs it.
func (w word) endsValue() bool { return !joinsWord(w.after) && !signature().Match(w.after) }

func (l layout) movedBy(offset int64) layout {
	l.start += offset
	l.end += offset
	return l
}
