package segments

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"

	"github.com/zeebo/blake3"
	other "lukechampine.com/blake3"
)

var errBroken = errors.New("broken")

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func seeded(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

// newWriter always has the same keys.
func newWriter(dst io.Writer) *Writer {
	block, _ := aes.NewCipher(seeded(32))
	aead, _ := cipher.NewGCM(block)
	w := NewWriter(aead, [32]byte{1}, &[32]byte{2})
	w.Start(dst)
	return w
}

func newReader(src io.Reader, root *[32]byte) *Reader {
	return NewReader(&newWriter(nil).cipher, src, root)
}

func encrypt(m []byte) ([]byte, [32]byte) {
	var body bytes.Buffer
	w := newWriter(&body)
	_, _ = w.Write(m)
	root, _ := w.Finish()
	return body.Bytes(), root
}

func TestBLAKE3LibrariesAgree(t *testing.T) {
	data := seeded(Size + 1)
	for power := 1; power <= Size; power *= 2 {
		for _, size := range []int{power - 1, power, power + 1, power * 3 / 4} {
			if blake3.Sum256(data[:size]) != other.Sum256(data[:size]) {
				t.Errorf("%d bytes", size)
			}
		}
	}
}

// The result depends neither on the calls that a stream is divided into, nor on the buffers that it gets.
func TestCallsCanBeMixed(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	defer borrowed.Store(0)
	for _, taken := range []int32{0, budget - 1, budget} {
		borrowed.Store(taken)
		for _, size := range []int{0, 1, 2048, Size - 1, Size, Size + 1, 3 * Size, 12*Size + 7} {
			m := seeded(size)
			want, wantRoot := encrypt(m)
			var body bytes.Buffer
			w, src := newWriter(&body), bytes.NewBuffer(m)
			for src.Len() > 0 {
				_, _ = w.Write(src.Next(rng.IntN(size/8 + 1)))
				part := src.Next(rng.IntN(size + 1))
				if n, err := w.ReadFrom(iotest.DataErrReader(bytes.NewReader(part))); err != nil || n != int64(len(part)) {
					t.Fatalf("ReadFrom took %d of %d bytes: %v", n, len(part), err)
				}
			}
			if root, err := w.Finish(); err != nil || root != wantRoot || !bytes.Equal(body.Bytes(), want) {
				t.Errorf("%d bytes give another body: %v", size, err)
			}
			var got bytes.Buffer
			r := newReader(iotest.DataErrReader(&body), &wantRoot)
			first, _ := io.CopyN(&got, r, int64(rng.IntN(size/2+1)))
			n, err := r.WriteTo(&got)
			if _, end := r.Read(make([]byte, 1)); err != nil || end != io.EOF || first+n != int64(size) || !bytes.Equal(got.Bytes(), m) {
				t.Errorf("%d bytes: read %d and %d: %v, then %v", size, first, n, err, end)
			}
			if borrowed.Load() != taken {
				t.Fatalf("%d buffers are borrowed, want %d", borrowed.Load(), taken)
			}
		}
	}
}

// transfers copy from src, which is a text or a body, to dst.
var transfers = map[string]struct {
	input []byte
	unit  int
	run   func(dst io.Writer, src io.Reader) (int64, error)
}{
	"Write": {text, Size, func(dst io.Writer, src io.Reader) (int64, error) {
		return io.Copy(writerFunc(newWriter(dst).Write), src)
	}},
	"ReadFrom": {text, Size, func(dst io.Writer, src io.Reader) (int64, error) { return newWriter(dst).ReadFrom(src) }},
	"Read": {body, Stored, func(dst io.Writer, src io.Reader) (int64, error) {
		return io.CopyBuffer(dst, readerFunc(newReader(src, nil).Read), make([]byte, Size))
	}},
	"WriteTo": {body, Stored, func(dst io.Writer, src io.Reader) (int64, error) { return newReader(src, nil).WriteTo(dst) }},
}

var (
	text    = seeded(6 * Size)
	body, _ = encrypt(text)
)

func TestSegmentsDoNotWaitForInput(t *testing.T) {
	for name, x := range transfers {
		synctest.Test(t, func(t *testing.T) {
			src, feed := io.Pipe()
			defer feed.Close()
			var passed atomic.Int32
			go x.run(writerFunc(func(p []byte) (int, error) { passed.Add(1); return len(p), nil }), src)
			for i := range 3 {
				_, _ = feed.Write(x.input[i*x.unit:][:x.unit])
				if synctest.Wait(); int(passed.Load()) != i+1 {
					t.Errorf("%s passed on %d of %d segments", name, passed.Load(), i+1)
				}
			}
		})
	}
}

// Whichever worker meets an error or a panic, the caller gets it after the segments before it, and none is left running.
func TestFailuresReachTheCaller(t *testing.T) {
	failures := []func([]byte) (int, error){
		func([]byte) (int, error) { return 0, errBroken },
		func([]byte) (int, error) { panic(errBroken) },
	}
	for name, x := range transfers {
		for _, fail := range failures {
			for good := range 4 {
				for _, inSource := range []bool{true, false} {
					synctest.Test(t, func(t *testing.T) {
						src, passed := io.Reader(bytes.NewReader(x.input)), 0
						if inSource {
							src = io.MultiReader(io.LimitReader(src, int64(good*x.unit+5)), readerFunc(fail))
						}
						var err error
						defer func() {
							if recover() != errBroken && err != errBroken || passed != good || borrowed.Load() != 0 {
								t.Errorf("%s: %v after %d segments, want %d; %d buffers are borrowed", name, err, passed, good, borrowed.Load())
							}
						}()
						_, err = x.run(writerFunc(func(p []byte) (int, error) {
							if passed == good && !inSource {
								return fail(p)
							}
							passed++
							return len(p), nil
						}), src)
					})
				}
			}
		}
	}
}

func TestStreamsShareOneBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		resume := make(chan struct{})
		defer close(resume)
		stalled := writerFunc(func([]byte) (int, error) { <-resume; return 0, errBroken })
		small, _ := encrypt(seeded(1000))
		r := newReader(bytes.NewReader(small), nil)
		go r.WriteTo(stalled)
		if synctest.Wait(); borrowed.Load() != 0 || cap(r.current.data) > 2048 {
			t.Errorf("a small object has %d helpers, and a buffer of %d bytes", borrowed.Load(), cap(r.current.data))
		}
		for range 20 {
			go newWriter(stalled).ReadFrom(bytes.NewReader(text))
			synctest.Wait()
		}
		if borrowed.Load() != budget {
			t.Errorf("%d buffers are borrowed, want %d", borrowed.Load(), budget)
		}
	})
}

func TestKeyIsErased(t *testing.T) {
	short := writerFunc(func([]byte) (int, error) { return 0, nil })
	ended := writerFunc(func([]byte) (int, error) { return 0, io.EOF })
	for name, end := range map[string]func(*Writer){
		"Finish":             func(w *Writer) { _, _ = w.Finish() },
		"Wipe":               (*Writer).Wipe,
		"failed source":      func(w *Writer) { _, _ = w.ReadFrom(iotest.ErrReader(io.ErrUnexpectedEOF)) },
		"short write":        func(w *Writer) { w.Start(short); _, _ = w.Write(text) },
		"failed destination": func(w *Writer) { w.Start(ended); _, _ = w.ReadFrom(bytes.NewReader(text)) },
	} {
		w := newWriter(io.Discard)
		_, _ = w.Write([]byte("secret"))
		plain := w.pending.data
		if end(w); !bytes.Equal(w.key, make([]byte, ed25519.PrivateKeySize)) || string(plain) == "secret" {
			t.Errorf("%s leaves the key or the plaintext", name)
		}
		if _, err := w.Finish(); err == nil {
			t.Errorf("the stream can be completed after %s", name)
		}
	}
}

func TestNothingIsPrinted(t *testing.T) {
	w := newWriter(nil)
	for _, value := range []fmt.Formatter{w, *w, w.cipher, newReader(nil, nil)} {
		if got := fmt.Sprintf("%+v", value); got != "segments [redacted]" {
			t.Errorf("%T prints %s", value, got)
		}
	}
}
