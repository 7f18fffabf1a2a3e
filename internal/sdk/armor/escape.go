package armor

import "bytes"

// escapable are the characters of base64 that JSON encoders escape: PHP the slash, .NET the
// plus sign and Gson the equals sign.
const escapable = "/+="

// maxBackslashes allows for JSON that is quoted twice more, as in a dump of a column.
const maxBackslashes = 7

var escapeCodes = [len(escapable)][]string{{"/", "u002f", "u002F"}, {"u002b", "u002B"}, {"u003d", "u003D"}}

// escapeAt returns the length of the escape sequence at the start of text, or 0, and the
// index of its character in escapable.
func escapeAt(text []byte) (length, index int) {
	for length < min(len(text), maxBackslashes) && text[length] == '\\' {
		length++
	}
	if length == 0 {
		return 0, 0
	}
	for i, codes := range escapeCodes {
		for _, code := range codes {
			if hasPrefix(text[length:], code) {
				return length + len(code), i
			}
		}
	}
	return 0, 0
}

// unescape returns text with those sequences resolved.
func unescape(text []byte) []byte {
	if bytes.IndexByte(text, '\\') < 0 {
		return text
	}
	plain := make([]byte, 0, len(text))
	for len(text) > 0 {
		if n, i := escapeAt(text); n > 0 {
			plain, text = append(plain, escapable[i]), text[n:]
		} else {
			plain, text = append(plain, text[0]), text[1:]
		}
	}
	return plain
}

// escape writes base64 as the old object was written. A character that did not occur there
// stays as it is, which means the same in JSON.
func (l *layout) escape(text []byte) []byte {
	for i, sequence := range l.escapes {
		if sequence != "" {
			text = bytes.ReplaceAll(text, []byte{escapable[i]}, []byte(sequence))
		}
	}
	return text
}
