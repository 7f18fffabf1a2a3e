package migrate

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"unicode/utf8"

	"github.com/fxamacker/cbor/v2"
	"github.com/tinylib/msgp/msgp"
	"golang.org/x/text/encoding"
	"golang.org/x/text/transform"

	"github.com/tae/tae/internal/base/textfile"
	"github.com/tae/tae/internal/sdk/armor"
)

// A content is what a document is known to be, beyond what package armor finds out.
type content int

const (
	plainText    content = iota
	doubtfulText         // converted with a warning
	binaryRecord         // not converted, since it states the lengths of the strings that hold the values
)

// contentOf judges a document with values at these places.
func contentOf(document []byte, places []armor.Transit) content {
	if isWide(document) {
		return plainText
	}

	record := slices.ContainsFunc(recordFormats, func(f recordFormat) bool { return f.holds(document, places) })
	switch {
	case record && !isPrintableASCII(document):
		return binaryRecord
	case record: // x=VALUE is a string of CBOR, if the value has 61 characters
		return doubtfulText
	case !utf8.Valid(document): // text in an older encoding cannot be told from other binary formats
		return doubtfulText
	}
	return plainText
}

// contentOfStream is contentOf for a document that is too large to be tried as a record. head is its start.
func contentOfStream(document io.Reader, head []byte) (content, error) {
	if isWide(head) {
		return plainText, nil
	}

	_, err := io.Copy(io.Discard, transform.NewReader(document, encoding.UTF8Validator))
	if errors.Is(err, encoding.ErrInvalidUTF8) {
		return doubtfulText, nil
	}
	return plainText, err
}

// isWide reports whether a document begins as UTF-16 or UTF-32 does.
func isWide(head []byte) bool {
	found, _ := textfile.Detect(head)
	return found != textfile.UTF8
}

func isPrintableASCII(text []byte) bool {
	return !slices.ContainsFunc(text, func(c byte) bool {
		return (c < ' ' || c > '~') && c != '\t' && c != '\n' && c != '\r'
	})
}

// A recordFormat is a binary format whose records may lack control characters, and so pass for text.
type recordFormat struct {
	isOneItem func(document []byte) bool
	reserved  byte // no item begins with it
}

var recordFormats = []recordFormat{
	{isOneItem: isMessagePack, reserved: 0xc1},
	{isOneItem: isCBOR, reserved: 0x1c},
}

func isMessagePack(document []byte) bool {
	rest, err := msgp.Skip(document)
	return err == nil && len(rest) == 0
}

func isCBOR(document []byte) bool { return cbor.Wellformed(document) == nil }

// holds reports whether the document is one item, and has each value inside a string.
//
// The first alone also happens to text, whose letters read as small items, and to a record whose value has outgrown
// its string, which the way back must repair. Only inside a string can the reserved byte take a value's place.
func (f recordFormat) holds(document []byte, places []armor.Transit) bool {
	if !f.isOneItem(document) {
		return false
	}

	masked := bytes.Clone(document)
	for _, place := range places {
		payload := place.Text[bytes.LastIndexByte(place.Text, ':')+1:] // no longer than what stands in the document
		copy(masked[place.Offset():], bytes.Repeat([]byte{f.reserved}, len(payload)))
	}
	return f.isOneItem(masked)
}
