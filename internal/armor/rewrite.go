package armor

import (
	"bufio"
	"cmp"
	"encoding/base64"
	"fmt"
	"io"
)

// A Rewriter copies a document and replaces objects that Scan found in it. Each keeps its
// form, encoding, line width and indentation. After an error, discard the output.
type Rewriter struct {
	dst    *bufio.Writer
	src    io.Reader
	offset int64
}

// NewRewriter returns a Rewriter of src, which must have the bytes that Scan read.
func NewRewriter(dst io.Writer, src io.Reader) *Rewriter {
	// Hiding ReadFrom keeps short copies in the buffer.
	return &Rewriter{dst: bufio.NewWriter(struct{ io.Writer }{dst}), src: src}
}

// Replace copies the text up to o, and then what convert makes of o; convert reads and
// writes binary objects. epoch is that of the new object, for the prefix vault:vN:.
// Objects must be replaced in the order of the document.
func (r *Rewriter) Replace(o *Object, epoch int, convert func(dst io.Writer, old io.Reader) error) error {
	if o.Err != nil {
		return o.Err
	}
	if err := r.advance(r.dst, cmp.Or(o.versionAt, o.start)); err != nil {
		return err
	}
	lines := &lineWriter{dst: r.dst, layout: o.layout}
	if o.versionAt != 0 {
		if err := cmp.Or(lines.put(fmt.Appendf(nil, "%d:", epoch)), r.advance(io.Discard, o.start)); err != nil {
			return err
		}
	}
	src := newSource(io.LimitReader(r.src, o.end-o.start))
	defer src.release()
	src.zeros = o.zeros
	encoder := base64.NewEncoder(base64.StdEncoding, lines)
	if err := convert(encoder, newDecoder(src, untilEOF)); err != nil {
		return err
	}
	if r.offset += src.offset; r.offset != o.end {
		return fmt.Errorf("%w: the object was not read to its end", ErrArmor)
	}
	return encoder.Close()
}

// advance copies the source to dst, up to an offset.
func (r *Rewriter) advance(dst io.Writer, offset int64) error {
	n, err := io.CopyN(dst, r.src, offset-r.offset)
	r.offset += n
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// Close copies the rest of the document.
func (r *Rewriter) Close() error {
	if _, err := r.dst.ReadFrom(r.src); err != nil {
		return err
	}
	return r.dst.Flush()
}

// A lineWriter writes base64 in a given layout.
type lineWriter struct {
	layout
	dst     *bufio.Writer
	column  int
	started bool
}

func (w *lineWriter) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		n := len(rest)
		if w.width > 0 {
			if w.column == w.width {
				_ = w.put([]byte(w.gap)) // the error is sticky
				w.column = 0
			}
			n = min(n, w.width-w.column)
		}
		if err := w.put(w.escape(rest[:n])); err != nil {
			return 0, err
		}
		rest, w.column = rest[n:], w.column+n
	}
	return len(p), nil
}

func (w *lineWriter) put(text []byte) error {
	b := widen(w.dst.AvailableBuffer(), text, w.zeros)
	if !w.started {
		b, w.started = b[w.zeros:], true
	}
	_, err := w.dst.Write(b)
	return err
}
