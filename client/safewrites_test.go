package client_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/protocol"
)

// middleware wraps a response as logging libraries do.
type middleware struct{ http.ResponseWriter }

func (m middleware) Unwrap() http.ResponseWriter { return m.ResponseWriter }

func TestHandlerEncryptsWholeRequestIntoResponse(t *testing.T) {
	k := newDirect(t, protocol.SuiteTAE1, 3, 2).client()
	server := httptest.NewServer(http.HandlerFunc(func(response http.ResponseWriter, r *http.Request) {
		w := k.EncryptWriter(r.Context(), middleware{response}, nil)
		defer w.Abort()
		_, err := io.Copy(w, r.Body)
		if err := errors.Join(err, w.Close()); err != nil {
			t.Error(err)
		}
	}))
	defer server.Close()

	plaintext := plaintextOf(1_200_000)
	chunked := io.MultiReader(bytes.NewReader(plaintext))
	response, err := http.Post(server.URL, "", chunked)
	must.Succeed(t, err)
	defer response.Body.Close()
	object, err := io.ReadAll(response.Body)
	must.Succeed(t, err)

	if got, err := decryptRing(t, k, object, nil); err != nil || !bytes.Equal(got, plaintext) {
		t.Errorf("got %d of %d bytes: %v", len(got), len(plaintext), err)
	}
}

func TestEncryptFileRefusesOlderTail(t *testing.T) {
	ring := newRing(t, 3, 2).client()
	for _, mode := range []string{"sealed", "lattice", "recrypt"} {
		for older, refused := range map[int]bool{0: false, 10: false, 1 << 20: true} {
			out := newOutput(t)
			_, err := out.WriteAt(make([]byte, older), 0)
			must.Succeed(t, err)

			err = withMode(t, ring, mode).EncryptFile(t.Context(), out, strings.NewReader("new"), nil)
			if refused {
				if err == nil || !strings.Contains(err.Error(), "O_TRUNC") || len(contentOf(t, out)) != older {
					t.Errorf("%s over %d bytes: got %v, want a refusal that cuts nothing off", mode, older, err)
				}
				continue
			}
			must.Succeed(t, err)
			if got, err := decryptRing(t, ring, contentOf(t, out), nil); string(got) != "new" {
				t.Errorf("%s over %d bytes: got %q, %v", mode, older, got, err)
			}
		}
	}
}

func TestEmbeddedDataKeyKeepsOtherFields(t *testing.T) {
	key := &client.DataKey{Wrapped: []byte("w"), Author: [32]byte{1}}
	got, err := json.Marshal(struct {
		*client.DataKey
		Nonce string
	}{key, "n"})
	if want := `{"Wrapped":"dw==","Nonce":"n"}`; err != nil || string(got) != want {
		t.Errorf("got %s and %v, want %s", got, err, want)
	}
}

// A connection allows one call at a time, on any of its streams.
type connection struct{ busy atomic.Bool }

type connectionStream struct {
	*connection
	io.ReadWriteSeeker
}

func (s connectionStream) Read(p []byte) (int, error)  { return s.call(s.ReadWriteSeeker.Read, p) }
func (s connectionStream) Write(p []byte) (int, error) { return s.call(s.ReadWriteSeeker.Write, p) }

func (c *connection) call(f func([]byte) (int, error), p []byte) (int, error) {
	if c.busy.Swap(true) {
		return 0, errors.New("the connection is busy")
	}
	defer c.busy.Store(false)
	time.Sleep(time.Millisecond)
	return f(p)
}

func TestStreamsOnOneConnectionTakeTurns(t *testing.T) {
	t.Run("default", func(t *testing.T) { testStreamsTakeTurns(t) })
	t.Run("file_format", func(t *testing.T) { testStreamsTakeTurns(t, client.WithFileFormat(3)) })
}

func testStreamsTakeTurns(t *testing.T, options ...client.Option) {
	withSpotStage(t, 3, 2, func(t *testing.T, s *spotStage) {
		k := s.open(options...).Keyset("default")
		plaintext := plaintextOf(4 << 20)
		var shared connection
		stream := func(content []byte) connectionStream {
			f := newOutput(t)
			_, err := f.WriteAt(content, 0)
			must.Succeed(t, err)
			return connectionStream{&shared, f}
		}

		file := stream(nil)
		must.Succeed(t, k.EncryptFile(t.Context(), file, stream(plaintext), nil))

		w := k.EncryptWriter(t.Context(), stream(nil), nil)
		_, err := io.Copy(w, stream(plaintext))
		must.Succeed(t, errors.Join(err, w.Close()))

		_, err = file.Seek(0, io.SeekStart)
		must.Succeed(t, err)
		r, err := k.DecryptReader(t.Context(), file, nil)
		must.Succeed(t, err)
		defer r.Close()
		if n, err := io.Copy(stream(nil), r); err != nil || n != int64(len(plaintext)) {
			t.Errorf("decrypted %d bytes: %v", n, err)
		}
	})
}

// Without any setting, a reader with the wrong associated data gets nothing of either format.
func TestDefaultReaderReleasesNothingOfAnotherObject(t *testing.T) {
	d := newDirect(t, protocol.SuiteTAE1, 3, 2)
	for format := 1; format <= 3; format++ {
		object := sealed(t, d.withFormat(format), "file", plaintextOf(1_200_000), []byte("customers/1"))
		for name, read := range streamReaders {
			var out bytes.Buffer
			err := read(t.Context(), d.client(), &out, (&hostileStorage{forged: object}).open(), []byte("customers/2"))
			if !errors.Is(err, client.ErrAuthentication) || out.Len() > 0 {
				t.Errorf("format %d, %s: got %d bytes and %v", format, name, out.Len(), err)
			}
		}
	}
}
