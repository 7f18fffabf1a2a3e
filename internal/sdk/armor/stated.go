package armor

import (
	"bytes"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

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
// document is all that precedes the value, or nil if that is more than a short record has.
//
// A short binary record may have no control character, and so pass for text. Conversely, any text ends
// with some length: "=" is 61, and ": " is 14,880. Such bytes count only with a further sign of a format.
func statesLength(text, document []byte, length int) bool {
	if number, ok := bytes.CutSuffix(text, []byte(":")); ok {
		if _, stated := cutNumber(number); stated == length {
			return true
		}
	}
	return statesBigEndian(text, document, length) || statesVarint(document, length)
}

// statesBigEndian is statesLength for one or two bytes. A longer length makes the document binary.
func statesBigEndian(text, document []byte, length int) bool {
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

	// CBOR's types are letters, as in PREFIX=.
	if endsWithOneOf(before, messagePack) || endsWithOneOf(before, cbor) && beginsCBOR(document) {
		return true
	}
	last, _ := utf8.DecodeLastRune(text)
	return last == utf8.RuneError || len(stated) == 1 && !endsWithSeparator().Match(text)
}

// beginsCBOR reports whether a document begins as an array, a map or a tag does, and as no text in UTF-8 can.
func beginsCBOR(document []byte) bool {
	first, size := utf8.DecodeRune(document)
	return first == utf8.RuneError && size == 1 && (!utf8.RuneStart(document[0]) || document[0] == 0xd8 || document[0] == 0xd9)
}

// The tags with which a message of Protocol Buffers is taken to begin. Those of field 2 make a document binary.
const (
	innerTags = "\b\n\x1a"       // a number in field 1, or a string in field 1 or 3
	outerTags = innerTags + `"*` // or in field 4 or 5; within a message, that would match "k":
)

// statesVarint is statesLength for Protocol Buffers. Most of their tags are printable, as in USER= or ">,
// so all of the document before the value must read as a message.
func statesVarint(document []byte, length int) bool {
	if !bytes.HasSuffix(document, protowire.AppendVarint(nil, uint64(length))) {
		return false
	}
	return leadsToString(document, outerTags, length) || holdsString(document, length) // alone, or the first of a stream
}

// holdsString is leadsToString for a message behind its size, which must have room for the string.
func holdsString(sized []byte, length int) bool {
	size, n := protowire.ConsumeVarint(sized)
	short := n == 1 || n == 2 // a byte order mark reads as a longer size
	return short && size >= uint64(len(sized)-n+length) && leadsToString(sized[n:], innerTags, length)
}

// leadsToString reports whether message consists of fields in ascending order, as libraries write them,
// and ends where a string of this length begins.
func leadsToString(message []byte, firstTags string, length int) bool {
	if len(message) == 0 || !endsWithOneOf(message[:1], firstTags) {
		return false
	}
	for previous := protowire.MinValidNumber; ; {
		field, kind, n := protowire.ConsumeTag(message)
		if n != 1 || field < previous {
			return false
		}
		previous = field
		message = message[n:]
		if valueSize := protowire.ConsumeFieldValue(field, kind, message); valueSize >= 0 {
			message = message[valueSize:]
			continue
		}

		// The field goes on, so it is the string, or a message that holds it.
		size, n := protowire.ConsumeVarint(message)
		if kind != protowire.BytesType || n < 0 {
			return false
		}
		isString := n == len(message) && size == uint64(length)
		return isString || holdsString(message, length)
	}
}

func endsWithOneOf(text []byte, set string) bool {
	return len(text) > 0 && bytes.IndexByte([]byte(set), text[len(text)-1]) >= 0
}
