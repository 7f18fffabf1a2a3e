package transit

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/tae/tae/internal/base/lazyregexp"
	"github.com/tae/tae/internal/base/textfile"
	"github.com/tae/tae/protocol"
)

const (
	// maxStored is the size in bytes of the longest text that Detect reads.
	maxStored = 64 << 20
	// detectBytes is how far Detect looks for the prefix.
	detectBytes = 256
)

var storedStart = lazyregexp.New(`^\s*["']?` + prefix + `\d+:`)

// Detect returns the object in r if r holds a ciphertext as people and programs save one: in
// UTF-8 or UTF-16, with a byte order mark, in quotes or as a JSON string, and within white
// space. For other input it returns nil, nil and consumes nothing.
func Detect(r *bufio.Reader) ([]byte, error) {
	start, err := r.Peek(4)
	if err != nil && err != io.EOF {
		return nil, err
	}
	if len(start) < 4 || string(start) == protocol.Magic[:4] {
		return nil, nil
	}
	if head, err := peekText(r, detectBytes); err != nil || !storedStart().Match(head) {
		return nil, err
	}
	if head, err := peekText(r, r.Size()); err != nil || bytes.Contains(head, []byte("-----BEGIN TAE")) {
		return nil, err // armor, around which any text may stand
	}
	text, err := textfile.ReadExact(textfile.NewReader(r), maxStored)
	if err != nil {
		return nil, fmt.Errorf("invalid ciphertext: %w", err)
	}
	text = bytes.TrimSpace(text)
	if bytes.ContainsAny(text, "\r\n") {
		return nil, errors.New("invalid ciphertext: the input has several lines; pass one vault:vN: value at a time, on one line")
	}
	return ParseCiphertext(nil, unquote(text))
}

// peekText returns what can be decoded of the next n bytes.
func peekText(r *bufio.Reader, n int) ([]byte, error) {
	raw, err := r.Peek(min(n, r.Size()))
	if err != nil && err != io.EOF {
		return nil, err
	}
	text, _ := io.ReadAll(textfile.NewReader(bytes.NewReader(raw))) // it may end within a character
	return text, nil
}

func unquote(text []byte) []byte {
	var decoded string // some encoders escape the / or the + of base64
	if json.Unmarshal(text, &decoded) == nil {
		return []byte(decoded)
	}
	if last := len(text) - 1; last > 0 && text[0] == '\'' && text[last] == '\'' {
		return text[1:last]
	}
	return text
}

// CopyVerified writes the plaintext of an object of objectSize bytes to w, once all of it has
// verified.
func CopyVerified(w io.Writer, plaintext io.Reader, objectSize int) error {
	whole, err := readVerified(plaintext, objectSize)
	if err != nil {
		return err
	}
	defer clear(whole)
	_, err = w.Write(whole)
	return err
}
