// Package armor handles objects stored as text, in constant memory. Writer emits the
// canonical armor of docs/spec.md section 6.4. Detect reads it back as editors, shells
// and mail programs leave it. Scan finds every object in a document, armored or not,
// and Rewriter replaces them without touching the text around them.
package armor

import (
	"bufio"
	"encoding/base64"
	"errors"
	"io"
)

const (
	begin = "-----BEGIN TAE OBJECT-----"
	end   = "-----END TAE OBJECT-----"
	width = 64 // characters of a line
	unit  = width / 4 * 3
)

// ErrArmor reports text that is not an armored object.
var ErrArmor = errors.New("malformed armor")

// A Writer encodes. Close writes the end; it does not close the destination.
type Writer struct {
	w       *bufio.Writer
	pending []byte // of the present line
	started bool
}

// NewWriter returns a writer to w.
func NewWriter(w io.Writer) *Writer { return &Writer{w: bufio.NewWriterSize(w, 64<<10)} }

// Write encodes p.
func (a *Writer) Write(p []byte) (int, error) {
	n := len(p)
	a.start()
	for len(p) > 0 {
		m := min(unit-len(a.pending), len(p))
		a.pending = append(a.pending, p[:m]...)
		p = p[m:]
		if len(a.pending) == unit {
			if err := a.line(); err != nil {
				return 0, err
			}
		}
	}
	return n, nil
}

func (a *Writer) start() {
	if !a.started {
		a.started = true
		_, _ = a.w.WriteString(begin + "\n") // its error comes back from Flush
	}
}

func (a *Writer) line() error {
	var buf [width + 1]byte
	b := base64.StdEncoding.AppendEncode(buf[:0], a.pending)
	a.pending = a.pending[:0]
	_, err := a.w.Write(append(b, '\n'))
	return err
}

// Close writes what is left and the end line.
func (a *Writer) Close() error {
	a.start()
	if len(a.pending) > 0 {
		if err := a.line(); err != nil {
			return err
		}
	}
	_, _ = a.w.WriteString(end + "\n")
	return a.w.Flush()
}
