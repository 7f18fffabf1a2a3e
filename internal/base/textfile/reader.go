package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf16"
	"unicode/utf8"
)

// ErrEncoding is wrapped by the errors for UTF-32 and for malformed UTF-16.
var ErrEncoding = errors.New("invalid text encoding")

// NewReader returns the text of r as UTF-8 without a BOM. Line endings are kept, because
// they are data in some formats, and input that is not UTF-16 passes unchanged. Malformed
// UTF-16 is an error; golang.org/x/text would replace it by U+FFFD and so alter data.
func NewReader(r io.Reader) io.Reader { return &reader{src: bufio.NewReader(r)} }

type reader struct {
	src      *bufio.Reader
	detected bool
	enc      Encoding
	offset   int64        // bytes of UTF-16 consumed
	decoded  bytes.Buffer // not yet returned
	err      error        // follows decoded
}

func (r *reader) Read(p []byte) (int, error) {
	if !r.detected {
		r.detected, r.err = true, r.detect()
	}
	if r.enc == UTF8 && r.err == nil {
		return r.src.Read(p)
	}
	// Block only for the first character: the writer of a pipe may await a response.
	for r.err == nil && r.decoded.Len() < len(p) && (r.decoded.Len() == 0 || r.src.Buffered() >= 4) {
		r.err = r.decodeRune()
	}
	if r.decoded.Len() > 0 {
		return r.decoded.Read(p)
	}
	return 0, r.err
}

func (r *reader) detect() error {
	// Two bytes identify most UTF-8, so a short first line on a pipe is not held back.
	head, err := r.src.Peek(2)
	if err == nil && (head[0] == 0 || head[1] == 0 || head[0] >= utf8BOM[0]) {
		head, err = r.src.Peek(4)
	}
	if err != nil && (err != io.EOF || len(head) == 0) {
		return err
	}
	enc, bom := Detect(head)
	if enc == UTF32 {
		return fmt.Errorf("%w: UTF-32 is not supported; save the file as UTF-8", ErrEncoding)
	}
	r.enc, r.offset = enc, int64(bom)
	_, err = r.src.Discard(bom)
	return err
}

func (r *reader) decodeRune() error {
	c, err := r.codeUnit()
	if err != nil {
		return err
	}
	if utf16.IsSurrogate(c) {
		low, err := r.codeUnit()
		if err != nil && err != io.EOF {
			return err
		}
		if c = utf16.DecodeRune(c, low); c == utf8.RuneError {
			return r.malformed()
		}
	}
	r.decoded.WriteRune(c)
	return nil
}

func (r *reader) codeUnit() (rune, error) {
	high, err := r.src.ReadByte()
	if err != nil {
		return 0, err
	}
	low, err := r.src.ReadByte()
	if err == io.EOF {
		return 0, r.malformed()
	}
	if r.enc == UTF16LE {
		high, low = low, high
	}
	r.offset += 2
	return rune(high)<<8 | rune(low), err
}

func (r *reader) malformed() error {
	return fmt.Errorf("%w: malformed %v near byte %d; save the file as UTF-8", ErrEncoding, r.enc, r.offset)
}
