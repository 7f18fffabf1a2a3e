package armor

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"io"
	"strings"

	"github.com/tae/tae/protocol"
)

// byteaPrefix begins PostgreSQL's text of a binary value, in JSON, rows, arrays and dumps.
const byteaPrefix = `\x`

// A hexLayer says what the hexadecimal of a bytea encodes.
type hexLayer uint8

const (
	noHex hexLayer = iota
	hexOfObject
	hexOfText
)

func byteaMarkers() (list []marker) {
	for _, start := range []string{protocol.Magic, magic64, transitPrefix, begin} {
		list = append(list, marker{form: bytea, bytes: fmt.Appendf(nil, "%s%x", byteaPrefix, start)})
	}
	return list
}

// readBytea returns the objects in the value at whose marker src stands.
func readBytea(src *source) (objects []Object, err error) {
	src.skip(len(byteaPrefix))
	start, head, value := src.offset, decodeHex(src.chars()), hexWord{src}
	if hasPrefix(head, protocol.Magic) {
		if !isObject(head) {
			return nil, nil
		}
		o := Object{hex: hexOfObject}
		o.Head, o.Size, o.Err = readHead(value)
		o.Length = o.Size
		o.start, o.end = start, src.offset
		if len(o.Head) < len(head) && !endsBytea(src.chars()) {
			o.Head = head // which spans line breaks
		}
		objects = append(objects, o)
	} else {
		if objects, err = scan(value, false); err != nil {
			return nil, err
		}
		for i := range objects {
			o := &objects[i]
			o.hex, o.start, o.end = hexOfText, start+2*o.start, start+2*o.end
			if o.versionAt != 0 {
				o.versionAt = start + 2*o.versionAt
			}
		}
	}
	if n := len(objects); n > 0 && src.offset-objects[n-1].end <= int64(2*len("\r\n")) {
		last := &objects[n-1]
		last.ByteaSize = (src.offset - start) / 2
		// Something follows a value in a dump or in JSON, unless the document was cut.
		last.Ambiguous = last.Ambiguous || len(src.peek(1)) == 0 && start > int64(len(`\`+byteaPrefix))
	}
	if !endsBytea(src.chars()) {
		for i := range objects {
			if len(objects[i].Head) > 0 {
				objects[i].Err = errHex
			}
		}
	}
	return objects, nil
}

// endsBytea reports whether the text after some hexadecimal shows that no more of it follows
// on another line or in another literal, and that it was not abbreviated.
func endsBytea(text []byte) bool {
	if next := bytes.TrimLeft(text, " \r\n\"'|+"); hexLen(next) >= longWord {
		return false
	}
	if next := bytes.TrimLeft(text, " \r\n"); len(next) < len(text) {
		n := hexLen(next)
		return n == 0 || n < len(next) && next[n] != '\r' && next[n] != '\n'
	}
	next := bytes.TrimLeft(text, `\`)
	return len(text) == 0 || len(next) > 0 && strings.IndexByte("\t\"',;|)]}<", next[0]) >= 0
}

// hexLen returns the number of lower-case hexadecimal digits at the start of text.
func hexLen(text []byte) (n int) {
	for n < len(text) && (text[n]-'0' < 10 || text[n]-'a' < 6) {
		n++
	}
	return n
}

// A hexWord decodes the pairs of digits at which a source stands.
type hexWord struct{ src *source }

func (w hexWord) Read(p []byte) (int, error) {
	text := w.src.peek(min(2*len(p), bufferSize))
	n, err := hex.Decode(p, text[:hexLen(text)&^1])
	w.src.discard(2 * n)
	if n == 0 && len(p) > 0 {
		return 0, io.EOF
	}
	return n, err
}
