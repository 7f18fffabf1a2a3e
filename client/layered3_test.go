package client_test

import (
	"bytes"
	"fmt"
	"io"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/protocol"
)

// newLayered returns a 2-of-3 keyset that offers mode layered.
func newLayered(t testing.TB, suite protocol.Suite, layers uint8) *direct {
	d := newDirect(t, suite, 3, 2)
	d.layers, d.epochs = layers, nil
	d.next()
	return d
}

func decryptStream(t testing.TB, k *client.Keyset, dst io.Writer, object []byte) {
	t.Helper()
	r, err := k.DecryptReader(t.Context(), bytes.NewReader(object), nil)
	if err == nil {
		_, err = io.Copy(dst, r)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// Sealed and layered objects rotate together and decrypt while a node corrupts its responses.
func TestLayered3InvalidResponses(t *testing.T) {
	d := newLayered(t, protocol.SuiteTAE3, 3)
	d.lieOf = func(node int, req, answer []byte) []byte {
		if node == 1 && protocol.RequestOp(req) <= protocol.OpRotate && len(answer) >= 3+4*32 && answer[1] == 0 {
			copy(answer[3+3*32:], answer[3:3+32]) // in a decryption, a valid element in the last slot
		}
		return answer
	}
	k, store := d.client(), &client.MemoryStore{}
	store.Put("message", sealed(t, k, "message", nil, nil))
	for i := range 9 {
		store.Put(fmt.Sprint(i), sealed(t, k, "pipe", []byte{byte(i)}, nil))
	}
	d.next()
	if _, err := rotateAll(t, d.client(), store, client.RotateOptions{}); err != nil {
		t.Fatal(err)
	}
	d.destroy(1)
	if _, err := d.client().Decrypt(t.Context(), store.Get("message"), nil); err != nil {
		t.Error(err)
	}
	for i := range 9 {
		var got bytes.Buffer
		if decryptStream(t, d.client(), &got, store.Get(fmt.Sprint(i))); !bytes.Equal(got.Bytes(), []byte{byte(i)}) {
			t.Errorf("object %d: %x", i, &got)
		}
	}
}
