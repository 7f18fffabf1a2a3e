package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
)

// A turnstile blocks the first read or write after it was armed, until it is opened.
type turnstile struct {
	io.ReadSeeker
	io.Writer
	armed           bool
	reached, opened chan struct{}
}

func (g *turnstile) arm() {
	g.armed, g.reached, g.opened = true, make(chan struct{}), make(chan struct{})
}

func (g *turnstile) pass() {
	if g.armed {
		g.armed = false
		close(g.reached)
		<-g.opened
	}
}

func (g *turnstile) Read(p []byte) (int, error)  { g.pass(); return g.ReadSeeker.Read(p) }
func (g *turnstile) Write(p []byte) (int, error) { g.pass(); return g.Writer.Write(p) }

// during runs call, and stop while call is blocked. A stop that waits for call never returns.
func (g *turnstile) during(call, stop func()) {
	var calls sync.WaitGroup
	g.arm()
	calls.Go(call)
	<-g.reached
	stop()
	close(g.opened)
	calls.Wait()
}

func TestCloseDuringRead(t *testing.T) {
	for _, kind := range streamKinds {
		d, k := kind.open(t)
		m := kind.plaintext(1_200_000)
		object := sealed(t, k, "file", m, nil)
		for _, k := range []*client.Keyset{d.withFormat(1), d.withFormat(2)} {
			for call, wrap := range map[string]func(io.Reader) io.Reader{
				"WriteTo": func(r io.Reader) io.Reader { return r },
				"Read":    func(r io.Reader) io.Reader { return struct{ io.Reader }{r} },
			} {
				g := &turnstile{ReadSeeker: bytes.NewReader(object)}
				r, err := k.DecryptReader(t.Context(), g, nil)
				if err != nil {
					t.Fatal(err)
				}
				var got bytes.Buffer
				g.during(func() { _, err = io.Copy(&got, wrap(r)) }, func() { r.Close(); r.Close() })
				_, later := r.Read(make([]byte, 1))
				if !errors.Is(err, client.ErrClosed) || later != client.ErrClosed || !bytes.HasPrefix(m, got.Bytes()) {
					t.Errorf("%v, %s: %d bytes and %v, then %v", kind, call, got.Len(), err, later)
				}
			}
		}
	}
}

func TestStopDuringWrite(t *testing.T) {
	for _, kind := range streamKinds[:3] {
		_, k := kind.open(t)
		m := kind.plaintext(1_200_000)
		for _, stop := range []string{"Abort", "Close"} {
			for _, blocked := range []string{"source", "ReadFrom", "Write", "Close"} {
				if blocked != "source" && kind.ring() != (blocked == "Close") { // a ring mode writes all in Close
					continue
				}
				t.Run(fmt.Sprint(kind, "/", stop, "/", blocked), func(t *testing.T) {
					var object bytes.Buffer
					g, src := &turnstile{Writer: &object}, &turnstile{ReadSeeker: bytes.NewReader(m)}
					w := k.EncryptWriter(t.Context(), g, nil)
					_, err := w.Write([]byte("start"))
					call := func() { _, err = w.ReadFrom(src) }
					switch blocked {
					case "source":
						g = src
					case "Write":
						call = func() { _, err = w.Write(m) }
					case "Close":
						call = func() { err = w.Close() }
					}
					g.during(call, func() {
						if stop == "Abort" {
							w.Abort()
						} else if err := w.Close(); err != client.ErrAborted {
							t.Errorf("Close returns %v", err)
						}
					})
					_, decryptErr := decryptRing(t, k, object.Bytes(), nil)
					if later := w.Close(); !errors.Is(err, client.ErrAborted) || !errors.Is(later, client.ErrAborted) || decryptErr == nil {
						t.Errorf("the call returns %v, Close %v, and the decryption %v", err, later, decryptErr)
					}
					if kind.format == 2 && w.CanSign() {
						t.Error("the key was not erased")
					}
				})
			}
		}
	}
}

// A signalling writer closes reached once so many bytes have passed. It does not wait, so that the race
// detector sees no order between the later calls and the stop.
type signalling struct {
	dst     io.Writer
	left    int
	reached chan struct{}
}

func (s *signalling) Write(p []byte) (int, error) {
	if s.left >= 0 && s.left < len(p) {
		close(s.reached)
	}
	s.left -= len(p)
	return s.dst.Write(p)
}

func TestStopRacesWithEveryCall(t *testing.T) {
	testtier.Slow(t)
	for _, kind := range streamKinds[:3] {
		_, k := kind.open(t)
		m := kind.plaintext(1_100_000)
		stored := sealed(t, k, "file", m, nil)
		for i := range 18 {
			r, err := k.DecryptReader(t.Context(), bytes.NewReader(stored), nil)
			if err != nil {
				t.Fatal(err)
			}
			var object bytes.Buffer
			out := &signalling{&object, i / 6 * (len(m) - 1) / 2, make(chan struct{})}
			w := k.EncryptWriter(t.Context(), out, nil)
			var dst io.Writer = w // ReadFrom and Read
			if i%2 == 1 {
				dst = struct{ io.Writer }{w} // WriteTo and Write
			}
			var stops sync.WaitGroup
			stops.Go(func() {
				<-out.reached
				[]func() error{r.Close, w.Abort, func() error { r.Close(); return w.Abort() }}[i%3]()
			})
			_, err = io.Copy(dst, r)
			if r.Author(); err == nil {
				err = w.Close()
			}
			stops.Wait()
			w.Abort()
			if got, failed := decryptRing(t, k, object.Bytes(), nil); (err == nil) != (failed == nil) || err == nil && !bytes.Equal(got, m) {
				t.Errorf("%v, round %d: %v, and then %d bytes and %v", kind, i, err, len(got), failed)
			}
		}
	}
}

// net/http may close the body of a refused request while it reads it.
func TestReaderAsBodyOfRefusedRequest(t *testing.T) {
	for _, kind := range streamKinds[:3] {
		_, k := kind.open(t)
		object := sealed(t, k, "file", kind.plaintext(1_200_000), nil)
		for version := 1; version <= 2; version++ {
			g := &turnstile{ReadSeeker: bytes.NewReader(object)}
			r, err := k.DecryptReader(t.Context(), g, nil)
			if err != nil {
				t.Fatal(err)
			}
			g.arm()
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				<-g.reached
				w.Header().Set("Connection", "close")
				w.WriteHeader(http.StatusForbidden)
			}))
			server.EnableHTTP2 = version == 2
			server.StartTLS()
			response, err := server.Client().Post(server.URL, "text/plain", r)
			if err != nil || response.ProtoMajor != version || response.StatusCode != http.StatusForbidden {
				t.Fatal(kind, response, err)
			}
			r.Close() // as the caller's defer does; HTTP/2 has done so too
			close(g.opened)
			response.Body.Close()
			server.Close()
			if _, err := r.Read(make([]byte, 1)); err != client.ErrClosed {
				t.Errorf("%v, HTTP/%d: %v", kind, version, err)
			}
		}
	}
}

func TestReadOvertakesCleanup(t *testing.T) {
	k := newDirect(t, protocol.SuiteTAE1, 3, 2).withFormat(1)
	r, err := k.DecryptReader(t.Context(), bytes.NewReader(sealed(t, k, "file", plaintextOf(100), nil)), nil)
	if err == nil {
		err = client.CloseDuringCall(r)
	}
	if err != nil {
		t.Fatal(err)
	}
	if n, err := r.Read(make([]byte, 1)); n != 0 || err != client.ErrClosed {
		t.Errorf("got %d bytes and %v after Close", n, err)
	}
}

func TestCloseWipesAfterTheCall(t *testing.T) {
	k := newDirect(t, protocol.SuiteTAE1, 3, 2).withFormat(1)
	g := &turnstile{ReadSeeker: bytes.NewReader(sealed(t, k, "pipe", plaintextOf(200_000), nil))}
	r, err := k.DecryptReader(t.Context(), g, nil)
	if err != nil {
		t.Fatal(err)
	}
	body := r.Body()
	g.during(func() { io.Copy(io.Discard, r) }, func() {
		if r.Close(); r.Body() != body {
			t.Error("the reader was cleaned up during a call")
		}
	})
	if r.Body() == body {
		t.Error("the call has not cleaned up")
	}
}

// WithIdentity lets the caller wipe its key after Client.Close.
func TestWriterOutlivesKey(t *testing.T) {
	for format := 1; format <= 2; format++ {
		d := newDirect(t, protocol.SuiteTAE1, 3, 2)
		c := d.open(client.WithFileFormat(format))
		var object bytes.Buffer
		w := c.Keyset("default").EncryptWriter(t.Context(), &object, nil)
		w.Write([]byte("text"))
		c.Close()
		clear(c.Identity())
		err := w.Close()
		_, decryptErr := decryptRing(t, d.client(), object.Bytes(), nil)
		if signs := format == 1; errors.Is(err, client.ErrClosed) != signs || (decryptErr != nil) != signs {
			t.Errorf("format %d: Close returns %v, and the decryption %v", format, err, decryptErr)
		}
	}
}
