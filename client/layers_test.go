package client_test

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
)

// A stream this long, with this many layers, has its keystream computed ahead.
func TestLongStreamWithManyLayers(t *testing.T) {
	testtier.Slow(t)
	const rotations, size = 5, 5<<20 + 77
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	for _, suite := range []protocol.Suite{protocol.SuiteTAE1, protocol.SuiteTAE3} {
		t.Run(suite.String(), func(t *testing.T) {
			d, store := newLayered(t, suite, rotations), &client.MemoryStore{}
			store.Put("pipe", sealed(t, d.client(), "pipe", data, nil))
			for range rotations {
				d.next()
				if _, err := rotateAll(t, d.client(), store, client.RotateOptions{}); err != nil {
					t.Fatal(err)
				}
			}
			k, object := d.client(), store.Get("pipe")
			var got bytes.Buffer
			if decryptStream(t, k, &got, object); !bytes.Equal(got.Bytes(), data) {
				t.Error("wrong plaintext")
			}

			at, err := k.DecryptReaderAt(t.Context(), bytes.NewReader(object), int64(len(object)), nil)
			if err != nil {
				t.Fatal(err)
			}
			defer at.Close()
			part := make([]byte, 2*chunk)
			if _, err := at.ReadAt(part, size/2); err != nil || !bytes.Equal(part, data[size/2:][:len(part)]) {
				t.Errorf("random access: %v", err)
			}

			// Close ends the body's reader, which wipes its keys, and reads no more of the source.
			src := bytes.NewReader(object)
			r, err := k.DecryptReader(t.Context(), src, nil)
			if err == nil {
				_, err = io.CopyN(io.Discard, r, size/2)
			}
			if err != nil {
				t.Fatal(err)
			}
			body, left := r.Body(), src.Len()
			if err := errors.Join(r.Close(), r.Close()); err != nil || src.Len() != left {
				t.Errorf("Close read %d bytes: %v", left-src.Len(), err)
			}
			if _, err := body.Read(part); !errors.Is(err, client.ErrClosed) {
				t.Errorf("the body after Close: %v", err)
			}
		})
	}
}
