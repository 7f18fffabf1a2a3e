package client_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/protocol"
)

// A slowEnd is a caller's source or destination. It notes whether any goroutine but the test's uses it.
// In a bubble, each call lasts until all other workers wait for their turn.
type slowEnd struct {
	io.ReadWriteSeeker
	overlapped bool
}

func (s *slowEnd) Read(p []byte) (int, error)  { return s.call(s.ReadWriteSeeker.Read, p) }
func (s *slowEnd) Write(p []byte) (int, error) { return s.call(s.ReadWriteSeeker.Write, p) }

func (s *slowEnd) call(f func([]byte) (int, error), p []byte) (int, error) {
	time.Sleep(time.Millisecond)
	if !bytes.Contains(debug.Stack(), []byte("TestStreamsOverlapBesideAFile")) {
		s.overlapped = true
	}
	return f(p)
}

func TestStreamsOverlapBesideAFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, plaintext := newDirect(t, protocol.SuiteTAE1, 3, 2).client(), plaintextOf(8<<20)
		object := sealed(t, k, "file", plaintext, nil)
		type stream func(dst io.WriteSeeker, src io.Reader) error
		streams := map[string]stream{
			"EncryptFile": func(dst io.WriteSeeker, src io.Reader) error { return k.EncryptFile(t.Context(), dst, src, nil) },
			"EncryptWriter": func(dst io.WriteSeeker, src io.Reader) error {
				w := k.EncryptWriter(t.Context(), dst, nil)
				_, err := io.Copy(w, src)
				return errors.Join(err, w.Close())
			},
			"DecryptReader": func(dst io.WriteSeeker, src io.Reader) error {
				r, err := k.DecryptReader(t.Context(), src, nil)
				must.Succeed(t, err)
				_, err = io.Copy(dst, r)
				return errors.Join(err, r.Close())
			},
		}

		for name, run := range streams {
			files := func() (dst, src *os.File) {
				dst, src = newOutput(t), newOutput(t)
				content := plaintext
				if name == "DecryptReader" {
					content = object
				}
				_, err := src.WriteAt(content, 0)
				must.Succeed(t, err)
				return dst, src
			}

			dst, src := files()
			slowDst := &slowEnd{ReadWriteSeeker: dst}
			must.Succeed(t, run(slowDst, src))

			dst, src = files()
			slowSrc := &slowEnd{ReadWriteSeeker: src}
			must.Succeed(t, run(dst, slowSrc))

			dst, src = files()
			besideWrapper := &slowEnd{ReadWriteSeeker: dst}
			must.Succeed(t, run(besideWrapper, struct{ io.Reader }{src}))

			if !slowDst.overlapped || !slowSrc.overlapped || besideWrapper.overlapped {
				t.Errorf("%s overlaps from a file: %v, to a file: %v, without one: %v; want only the first two",
					name, slowDst.overlapped, slowSrc.overlapped, besideWrapper.overlapped)
			}
		}
	})
}
