package segments

import (
	"crypto/subtle"
	"fmt"
	"io"

	"github.com/tae/tae/internal/crypto/labelhash"
)

// A Reader decrypts a stream, and releases only what its author signed. At the end or after an error
// it erases the plaintext and the keys of the layers. Not safe for concurrent use.
type Reader struct {
	cipher   *Cipher
	src      source
	wantRoot *[32]byte
	root     labelhash.Hash
	next     int64
	current  segment
	ready    []byte // the part of current that is verified and not yet released
	complete bool   // the last segment is verified
	err      error
}

// NewReader reads segments from src. root is nil for a pipe.
func NewReader(c *Cipher, src io.Reader, root *[32]byte) *Reader {
	return &Reader{cipher: c, src: source{r: src}, wantRoot: root, root: labelhash.New(labelRoot)}
}

// Format redacts.
func (r *Reader) Format(s fmt.State, verb rune) {
	r.cipher.Format(s, verb)
}

// Read works in the caller's goroutine. Its errors are ErrInvalid and those of the source.
func (r *Reader) Read(p []byte) (int, error) {
	for len(r.ready) == 0 {
		if r.err != nil {
			return 0, r.err
		}
		if err := r.advance(); err != nil {
			r.end(err)
		}
	}
	n := copy(p, r.ready)
	r.ready = r.ready[n:]
	return n, nil
}

func (r *Reader) advance() error {
	if r.complete {
		return io.EOF
	}
	s := &r.current
	if _, err := r.read(s); err != nil {
		return err
	}
	if err := r.cipher.open(s); err != nil {
		return err
	}
	if err := r.accept(s); err != nil {
		return err
	}
	r.ready = s.data
	return nil
}

// read takes whatever precedes the end of the source for the last segment. If that is nothing, it does not open.
func (r *Reader) read(s *segment) (last bool, err error) {
	s.index, s.data = r.next, s.data[:0]
	r.next++
	if err = r.src.fill(s, Stored); err == io.EOF {
		return true, nil
	}
	return false, err
}

// accept takes the opened segments in order, and returns nil if s may be released.
func (r *Reader) accept(s *segment) error {
	s.addTo(r.root)
	if len(s.data) == Size {
		return nil
	}
	if root := r.root.Sum(); r.wantRoot != nil && subtle.ConstantTimeCompare(root[:], r.wantRoot[:]) != 1 {
		return ErrInvalid
	}
	r.complete = true
	return nil
}

// WriteTo writes all that Read would return, and works on several cores. An error of dst ends the
// stream too, since the segments that were read ahead are lost.
func (r *Reader) WriteTo(dst io.Writer) (n int64, err error) {
	if r.err == io.EOF {
		return 0, nil
	}
	if r.err != nil {
		return 0, r.err
	}
	release := func(text []byte) error {
		if len(text) == 0 {
			return nil
		}
		m, err := writeAll(dst, text)
		n += int64(m)
		return err
	}
	write := func(s *segment) error {
		if err := r.accept(s); err != nil {
			return err
		}
		return release(s.data)
	}
	later := errAborted // what Read returns after a panic, or after an io.EOF from dst
	defer func() { r.end(later) }()
	if err = release(r.ready); err == nil && !r.complete {
		err = (&pipeline{src: &r.src, read: r.read, transform: r.cipher.open, write: write}).run(&r.current)
	}
	if err == nil {
		later = io.EOF
	} else if err != io.EOF {
		later = err
	}
	return n, err
}

func (r *Reader) end(err error) {
	r.ready, r.err = nil, err
	r.current.wipe()
	if r.cipher.Layers != nil {
		r.cipher.Layers.Wipe()
	}
}
