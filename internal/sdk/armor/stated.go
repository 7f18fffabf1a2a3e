package armor

import (
	"bytes"
	bin "encoding/binary"
	"unicode/utf8"

	"github.com/tae/tae/internal/base/lazyregexp"
)

// A value must keep its length if exactly that length stands directly before it, and the output does
// not correct it. This file recognizes such lengths at the end of the text before a value.

var (
	// phpPrefix matches s:N: and a quote, however that is escaped, but not a word such as status:N:.
	phpPrefix = lazyregexp.New(`(?:^|[^A-Za-z]|\\\w+|%\w+)s(?::|%3[Aa])(\d{1,9})(?::|%3[Aa])["&%\\][^\s:]{0,31}$`)

	// endsWithSeparator matches how text sets a value off: with a sign, or an escape of a string, a URL or a terminal.
	endsWithSeparator = lazyregexp.New(`([^0-9A-Za-z\x7f]|\\[a-z]|(\\u00|\\x|%)[[:xdigit:]]{2}|\[[0-9;]*m)$`)
)

// statedByPHP returns the length in the prefix of PHP's with which text ends, or 0.
func statedByPHP(text []byte) int {
	const enough = 56 // characters
	if bytes.IndexByte(text, 0) >= 0 {
		text = withoutZeros(text)
	}
	text = text[max(len(text)-enough, 0):]
	if !bytes.Contains(text, []byte("s:")) && !bytes.Contains(text, []byte("s%3")) {
		return 0
	}

	match := phpPrefix().FindSubmatch(text)
	if match == nil {
		return 0
	}
	_, length := cutNumber(match[1])
	return length
}

// statesLength reports whether text ends with this length, as a netstring or a binary format writes it.
// first is the document's first byte.
//
// A short binary record may have no control character, and so pass for text. Conversely, any text ends
// with some length: "=" is 61, and ": " is 14,880. Such bytes count only with a further sign of a format.
func statesLength(text []byte, first byte, length int) bool {
	if number, ok := bytes.CutSuffix(text, []byte(":")); ok {
		if _, stated := cutNumber(number); stated == length {
			return true
		}
	}
	return statesBigEndian(text, first, length) || statesVarint(text, length)
}

// statesBigEndian is statesLength for one or two bytes. A longer length makes the document binary.
func statesBigEndian(text []byte, first byte, length int) bool {
	stated := []byte{byte(length)}
	messagePack, cbor := "\xd9\xc4", "\x78\x58" // the types of a string and of bytes
	if length > 0xff {
		stated = []byte{byte(length >> 8), byte(length)}
		messagePack, cbor = "\xda\xc5", "\x79\x59"
	}
	before, ok := bytes.CutSuffix(text, stated)
	if !ok || length > 0xffff {
		return false
	}

	// CBOR's types are letters, as in PREFIX=. But no text begins as its arrays, maps and tags do.
	beginsCBOR := !utf8.RuneStart(first) || first == 0xd8 || first == 0xd9
	if endsWithOneOf(before, messagePack) || endsWithOneOf(before, cbor) && beginsCBOR {
		return true
	}
	last, _ := utf8.DecodeLastRune(text)
	return last == utf8.RuneError || len(stated) == 1 && !endsWithSeparator().Match(text)
}

// statesVarint is statesLength for Protocol Buffers. Most of their tags are printable, as in USER= or ">.
func statesVarint(text []byte, length int) bool {
	const tagBits, delimited = 0b1000_0111, 2 // a tag of one byte, with the wire type of a string
	before, ok := bytes.CutSuffix(text, bin.AppendUvarint(nil, uint64(length)))
	if !ok || len(before) == 0 || before[len(before)-1]&tagBits != delimited {
		return false
	}
	firstField := hasSuffix(before, "\n")
	assignsNoName := length == '=' && endsWithOneOf(before, `"*`)
	return firstField || assignsNoName || bytes.ContainsAny(text, "\a\b\v\f\x1a\x1c\x1d\x1e\x1f")
}

func endsWithOneOf(text []byte, set string) bool {
	return len(text) > 0 && bytes.IndexByte([]byte(set), text[len(text)-1]) >= 0
}
