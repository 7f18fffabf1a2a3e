package segments

import (
	"cmp"
	"crypto/cipher"
	"errors"
	"fmt"
	"io"

	"github.com/oasisprotocol/curve25519-voi/primitives/ed25519"

	"github.com/tae/tae/internal/crypto/labelhash"
)

// A Writer encrypts a stream. An error erases its key, and every later call returns that error. Not
// safe for concurrent use.
type Writer struct {
	cipher  Cipher
	key     ed25519.PrivateKey
	dst     io.Writer
	pending segment // has less than Size bytes between calls
	next    int64
	root    labelhash.Hash
	err     error
}

// NewWriter copies the private key sk, which must sign no other stream. object is the start of the key commitment.
func NewWriter(aead cipher.AEAD, object [32]byte, sk *[32]byte) *Writer {
	key := ed25519.NewKeyFromSeed(sk[:])
	c := Cipher{AEAD: aead, Object: object, Public: [32]byte(key[ed25519.SeedSize:])}
	return &Writer{cipher: c, key: key, root: labelhash.New(labelRoot)}
}

// Format redacts.
func (w Writer) Format(s fmt.State, verb rune) {
	w.cipher.Format(s, verb)
}

// Public returns the key that verifies the segments.
func (w *Writer) Public() [32]byte { return w.cipher.Public }

// Start sets the destination, before anything is written.
func (w *Writer) Start(dst io.Writer) { w.dst = dst }

// Write encrypts p in the caller's goroutine.
func (w *Writer) Write(p []byte) (n int, err error) {
	s := &w.pending
	for n < len(p) && w.err == nil {
		part := p[n:min(len(p), n+Size-len(s.data))]
		s.reserve(len(part) + Overhead)
		s.data = append(s.data, part...)
		n += len(part)
		if len(s.data) == Size {
			w.flush()
		}
	}
	return n, w.err
}

// errDrained ends the pipeline of ReadFrom. Unlike io.EOF, no destination can return it.
var errDrained = errors.New("segments: the source has ended")

// ReadFrom encrypts all that r returns, on several cores. More may be written afterwards.
func (w *Writer) ReadFrom(r io.Reader) (n int64, err error) {
	if w.err != nil {
		return 0, w.err
	}
	src := &source{r: r}
	var rest segment
	read := func(s *segment) (last bool, err error) {
		before := len(s.data)
		err = src.fill(s, Size)
		n += int64(len(s.data) - before)
		if err == io.EOF {
			rest.data, s.data = s.data, nil
			return true, errDrained
		}
		w.number(s)
		return false, err
	}
	seal := func(s *segment) error {
		w.cipher.seal(w.key, s)
		return nil
	}
	w.err = errAborted // if the source or the destination panics
	err = (&pipeline{src: src, read: read, transform: seal, write: w.emit}).run(&w.pending)
	w.pending.wipe()
	w.pending, w.err = rest, nil
	if err != errDrained {
		w.fail(err)
	}
	return n, w.err
}

func (w *Writer) number(s *segment) {
	s.index = w.next
	w.next++
}

func (w *Writer) emit(s *segment) error {
	s.addTo(w.root)
	_, err := writeAll(w.dst, s.data)
	return err
}

func (w *Writer) flush() {
	s := &w.pending
	w.number(s)
	w.cipher.seal(w.key, s)
	w.err = errAborted // if the destination panics
	if w.err = w.emit(s); w.err != nil {
		w.Wipe()
	}
	s.data = s.data[:0]
}

// Finish writes the last segment, erases the key and returns the root.
func (w *Writer) Finish() ([32]byte, error) {
	defer w.Wipe()
	if w.err == nil {
		w.flush()
	}
	return w.root.Sum(), w.err
}

// Wipe erases the key and the plaintext. The stream cannot be completed afterwards.
func (w *Writer) Wipe() { w.fail(errClosed) }

func (w *Writer) fail(err error) {
	w.err = cmp.Or(w.err, err)
	w.pending.wipe()
	clear(w.key)
}
