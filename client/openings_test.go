package client_test

import (
	"bytes"
	"context"
	"io"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/tae/tae/client"
	"github.com/tae/tae/protocol"
)

// openingOf returns the node's opening in a request that encrypts one sealed object. The
// request ends with it, the count of items, and w.
func openingOf(request []byte) [32]byte { return [32]byte(request[len(request)-32-2-32:]) }

// A new certificate can give an index to another node, and the node that had it remembers its opening.
// So a client that is refused, and repeats the encryption under the new certificate, must draw new
// openings. TestGame3SameOpeningsAfterReshare shows the attack on a client that does not.
func TestNewOpeningsUnderNewCertificate(t *testing.T) {
	short, long := []byte("m"), make([]byte, 1<<20) // the client reads a short file from memory
	file := func(data []byte) func(context.Context, *client.Keyset) error {
		return func(ctx context.Context, k *client.Keyset) error {
			return k.EncryptFile(ctx, &memoryFile{}, bytes.NewReader(data), nil)
		}
	}
	encryptions := map[string]func(context.Context, *client.Keyset) error{
		"message": func(ctx context.Context, k *client.Keyset) error {
			_, err := k.Encrypt(ctx, short, nil)
			return err
		},
		"short file": file(short),
		"long file":  file(long),
		"pipe": func(ctx context.Context, k *client.Keyset) error {
			return k.EncryptWriter(ctx, io.Discard, nil).Close()
		},
	}
	for _, suite := range []protocol.Suite{protocol.SuiteTAE1, protocol.SuiteTAE3} {
		for name, encrypt := range encryptions {
			t.Run(suite.String()+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { checkNewOpenings(t, suite, encrypt) })
			})
		}
	}
}

func checkNewOpenings(t *testing.T, suite protocol.Suite, encrypt func(context.Context, *client.Keyset) error) {
	d := newDirect(t, suite, 2, 2) // so both requests go to the same nodes
	k := d.client()
	if err := encrypt(t.Context(), k); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	d.next()

	var mu sync.Mutex
	refused, served := map[[32]byte]bool{}, map[[32]byte]bool{}
	record := func(_ int, request, response []byte) []byte {
		if protocol.RequestOp(request) != protocol.OpEncrypt {
			return response
		}
		mu.Lock()
		defer mu.Unlock()
		if _, err := protocol.OpenAnswer(response); err != nil {
			refused[openingOf(request)] = true
		} else {
			served[openingOf(request)] = true
		}
		return response
	}
	d.set(func() { d.lieOf = record })
	if err := encrypt(t.Context(), k); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()

	if len(refused) == 0 || len(served) < 2 {
		t.Fatalf("got %d openings under the old certificate and %d under the new one, want at least 1 and 2", len(refused), len(served))
	}
	for opening := range refused {
		if served[opening] {
			t.Error("an opening was sent under both certificates")
		}
	}
}
