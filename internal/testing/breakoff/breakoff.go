// Package breakoff tests code that reads a caller's source. It breaks the source off as net/http
// does: one Read fails with io.ErrUnexpectedEOF, and the next reports io.EOF.
//
// It counts calls of Read, not bytes. So the cuts fall on the boundaries of the reader's own
// buffers, whatever their sizes are.
package breakoff

import (
	"bytes"
	"io"
	"strings"
	"sync/atomic"
	"testing"
)

// A Fault breaks one Read among all of its sources.
type Fault struct {
	at       int64 // the number of that Read, from 1; 0 breaks none
	withData bool  // it also fills its buffer
	reads    atomic.Int64
}

// Source returns a source of data.
func (f *Fault) Source(data []byte) *Source {
	return &Source{fault: f, data: bytes.NewReader(data)}
}

// Reader is Source without the methods Seek and ReadAt.
func (f *Fault) Reader(data []byte) io.Reader { return struct{ io.Reader }{f.Source(data)} }

// A Source may break off. Seeking to a position resumes it, as a new request would.
type Source struct {
	fault  *Fault
	data   *bytes.Reader
	broken bool
}

func (s *Source) Read(p []byte) (int, error) {
	if s.broken {
		return 0, io.EOF
	}
	if s.fault.reads.Add(1) != s.fault.at {
		return s.data.Read(p)
	}

	s.broken = true
	if !s.fault.withData {
		return 0, io.ErrUnexpectedEOF
	}
	n, _ := s.data.Read(p) // the break takes the place of io.EOF
	return n, io.ErrUnexpectedEOF
}

func (s *Source) ReadAt(p []byte, off int64) (int, error) {
	if s.fault.reads.Add(1) != s.fault.at {
		return s.data.ReadAt(p, off)
	}
	if !s.fault.withData {
		return 0, io.ErrUnexpectedEOF
	}
	n, _ := s.data.ReadAt(p, off)
	return n, io.ErrUnexpectedEOF
}

func (s *Source) Seek(offset int64, whence int) (int64, error) {
	if whence == io.SeekStart {
		s.broken = false
	}
	return s.data.Seek(offset, whence)
}

// Sweep calls use without a fault, and then with a fault in each of its reads. use must return want,
// or fail with the error of its source. It may succeed in spite of a fault if it needs no further byte.
func Sweep(t testing.TB, want []byte, use func(*Fault) ([]byte, error)) {
	t.Helper()
	sound := new(Fault)
	if got, err := use(sound); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("without a fault: got %d bytes and %v, want the %d expected bytes", len(got), err, len(want))
	}

	reads := sound.reads.Load()
	failures := 0
	for at := int64(1); at <= reads; at++ {
		for _, withData := range []bool{false, true} {
			got, err := use(&Fault{at: at, withData: withData})
			switch {
			case err != nil && strings.Contains(err.Error(), io.ErrUnexpectedEOF.Error()): // a header list keeps only the text
				failures++
			case err != nil:
				t.Errorf("read %d of %d, with data %v: got %q, want the source's error", at, reads, withData, err)
			case !bytes.Equal(got, want):
				t.Errorf("read %d of %d, with data %v: got a wrong result of %d bytes, and no error", at, reads, withData, len(got))
			}
		}
	}
	if failures == 0 {
		t.Errorf("none of the cuts in %d reads had an effect", reads)
	}
	t.Logf("%d cuts", 2*reads)
}
