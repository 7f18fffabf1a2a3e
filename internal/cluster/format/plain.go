package format

import (
	"bytes"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// The lengths from which random bytes pass for text with a probability below 2^-40.
const (
	minText       = 32
	minLegacyText = 256
)

// BeginsWithText reports whether head begins with so much text that it cannot be ciphertext:
// 32 bytes of UTF-8 or of UTF-16 within Latin-1, or 256 bytes in an encoding of eight bits.
func BeginsWithText(head []byte) bool {
	if len(head) >= minLegacyText && !slices.ContainsFunc(head[:minLegacyText], isControl) {
		return true
	}
	return beginsWithUTF8(head) || beginsWithUTF16(head)
}

// isControl is false for white space, and for the escape that colors a log.
func isControl(c byte) bool { return c < ' ' && !strings.ContainsRune("\t\n\f\r\x1b", rune(c)) }

func beginsWithUTF8(head []byte) bool {
	for at := 0; at < minText; {
		r, size := utf8.DecodeRune(head[at:])
		invalid := r == utf8.RuneError && size <= 1 // or the end
		if invalid || r <= unicode.MaxASCII && isControl(byte(r)) {
			return false
		}
		at += size
	}
	return true
}

func beginsWithUTF16(head []byte) bool {
	low := slices.IndexFunc([]string{"\xff\xfe", "\xfe\xff"}, func(mark string) bool { return bytes.HasPrefix(head, []byte(mark)) })
	if low < 0 || len(head) < minText {
		return false
	}
	for unit := range slices.Chunk(head[2:minText], 2) {
		if isControl(unit[low]) || unit[1-low] != 0 {
			return false
		}
	}
	return true
}

// minSignature is the length of a magic that ciphertext matches once in 2^32 times.
const minSignature = 4

// signatures are those of common binary formats that are not among the containers.
var signatures = []struct {
	offset int
	magic  string
}{
	{0, "\x1f\x8b\x08\x00"}, // gzip, with the flags that programs set
	{0, "\x1f\x8b\x08\x04"},
	{0, "\x1f\x8b\x08\x08"},
	{257, "ustar"},
	{0, "SQLite format 3\x00"},
	{0, "\xfebin"}, // MySQL's binary log
	{0, "%PDF-"},
	{0, "\xd0\xcf\x11\xe0"}, // Office before 2007
	{0, "\x89PNG"},
	{0, "\xff\xd8\xff\xdb"}, // JPEG
	{0, "\xff\xd8\xff\xe0"},
	{0, "\xff\xd8\xff\xe1"},
	{0, "GIF8"},
	{0, "RIFF"},
	{0, "OggS"},
	{4, "ftyp"}, // MP4, HEIF
	{0, "\x7fELF"},
	{0, "Salted__"}, // openssl enc
	{0, "age-encryption.org/"},
	{0, "LUKS\xba\xbe"},
}

// HasSignature reports whether head begins a file of another format, by a magic of at least four bytes.
func HasSignature(head []byte) bool {
	for _, c := range containers {
		if len(c.magic) >= minSignature && hasAt(head, c.offset, c.magic) {
			return true
		}
	}
	for _, s := range signatures {
		if hasAt(head, s.offset, s.magic) {
			return true
		}
	}
	return false
}
