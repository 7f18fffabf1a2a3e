package armor

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"

	"github.com/tae/tae/protocol"
)

// maxSurrounding is how many bytes Detect reads before a block, and after it.
const maxSurrounding = 64 << 20

// Detect returns a reader of the one object in r: r itself for a binary object, and a
// decoder for an armored one. Text around the block is ignored, but a second block is an
// error in place of io.EOF. For input that is neither, the reader has its first bytes,
// from which the header parser explains what is wrong.
func Detect(r *bufio.Reader) (io.Reader, error) {
	start, err := r.Peek(4)
	if err != nil && err != io.EOF {
		return nil, err
	}
	if len(start) < 4 || string(start) == protocol.Magic[:4] {
		return r, nil
	}
	src := newSource(r)
	head := bytes.Clone(src.peek(lookahead))
	block, mentioned, err := nextBlock(src)
	switch {
	case err != nil:
		return nil, err
	case block != nil:
		return &checkedEnd{block: block, check: noSecondBlock}, nil
	case mentioned:
		return nil, fmt.Errorf("%w: no object follows the line %s", ErrArmor, begin)
	}
	return bytes.NewReader(head), nil
}

// nextBlock returns the next block, if any, and whether it met a BEGIN marker.
func nextBlock(src *source) (block *decoder, mentioned bool, err error) {
	limit := src.offset + maxSurrounding
	for block == nil && src.find(beginMarkers(), func([]byte) bool { return src.offset <= limit }) != nil {
		block, mentioned = openBlock(src), true
	}
	if block == nil && src.offset > limit {
		return nil, mentioned, fmt.Errorf("%w: more than %d MiB of it are neither an object nor armor", protocol.ErrNotObject, maxSurrounding>>20)
	}
	return block, mentioned, src.failure()
}

func noSecondBlock(src *source) error {
	block, _, err := nextBlock(src)
	if block != nil {
		return fmt.Errorf("%w: the input holds more than one armored object; pass one at a time", ErrArmor)
	}
	return err
}

// Begins reports whether a file begins with the BEGIN line.
func Begins(f io.ReaderAt) bool {
	start := make([]byte, len(begin))
	n, _ := f.ReadAt(start, 0)
	return string(start[:n]) == begin
}

// Sole decodes a file for which Begins is true. It refuses any text after the block, for
// callers that would drop that text when they write the object back.
func Sole(r io.Reader) io.Reader {
	src := newSource(r)
	src.discard(len(src.peek(len(begin))))
	return &checkedEnd{block: newDecoder(src, untilEndLine), check: onlySpace}
}

func onlySpace(src *source) (err error) {
	src.find(noMarkers(), func(b []byte) bool {
		if len(bytes.TrimSpace(b)) > 0 {
			err = fmt.Errorf("%w: text after the END line", ErrArmor)
		}
		return err == nil
	})
	return cmp.Or(err, src.failure())
}

// A checkedEnd reads a block, and checks what follows it before it reports io.EOF.
type checkedEnd struct {
	block *decoder
	check func(*source) error
	end   error
}

func (r *checkedEnd) Read(p []byte) (int, error) {
	n, err := r.block.Read(p)
	if err != io.EOF {
		return n, err
	}
	if r.end == nil {
		r.end = cmp.Or(r.check(r.block.src), io.EOF)
	}
	return n, r.end
}
