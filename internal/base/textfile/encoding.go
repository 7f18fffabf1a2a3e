// Package textfile reads text as editors, shells and spreadsheets save it: UTF-8 or
// UTF-16, with or without a byte order mark (BOM), with LF or CRLF line endings. Whatever
// it buffers has a size limit, and its errors never quote the input, which may be secret.
package textfile

import (
	"bytes"
	"encoding/binary"
	"unicode/utf16"
)

// An Encoding is a Unicode encoding scheme.
type Encoding int

// The encodings that Detect reports. UTF32 is detected only so that errors can name it.
const (
	UTF8 Encoding = iota
	UTF16LE
	UTF16BE
	UTF32
)

const utf8BOM = "\xef\xbb\xbf"

func (e Encoding) String() string {
	return [...]string{"UTF-8", "UTF-16LE", "UTF-16BE", "UTF-32"}[e]
}

// Detect returns the encoding of a text that begins with head, and the length of its BOM
// in bytes. It examines at most four bytes. UTF-16 without a BOM is recognized if its
// first two characters are Latin-1. Anything else is reported as UTF8.
func Detect(head []byte) (enc Encoding, bom int) {
	begins := func(prefix string) bool { return bytes.HasPrefix(head, []byte(prefix)) }
	switch {
	case begins(utf8BOM):
		return UTF8, 3
	case begins("\xff\xfe\x00\x00"), begins("\x00\x00\xfe\xff"):
		return UTF32, 4
	case begins("\xff\xfe"):
		return UTF16LE, 2
	case begins("\xfe\xff"):
		return UTF16BE, 2
	case len(head) < 4:
	case head[0] != 0 && head[1] == 0 && head[2] != 0 && head[3] == 0:
		return UTF16LE, 0
	case head[0] == 0 && head[1] != 0 && head[2] == 0 && head[3] != 0:
		return UTF16BE, 0
	}
	return UTF8, 0
}

// Encode converts UTF-8 text to UTF-16 without adding a BOM. For other encodings it
// returns text itself.
func (e Encoding) Encode(text []byte) []byte {
	var order binary.AppendByteOrder
	switch e {
	case UTF16LE:
		order = binary.LittleEndian
	case UTF16BE:
		order = binary.BigEndian
	default:
		return text
	}
	out := make([]byte, 0, 2*len(text))
	for _, unit := range utf16.Encode(bytes.Runes(text)) {
		out = order.AppendUint16(out, unit)
	}
	return out
}
