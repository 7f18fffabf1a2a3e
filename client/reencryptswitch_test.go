package client_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/crypto/segments"
	"github.com/tae/tae/protocol"
)

// A switchingStore shows two objects under one name and version, and keeps whatever is written to it.
type switchingStore struct {
	next, later []byte
	written     bytes.Buffer
}

func (*switchingStore) List(_ context.Context, after string, yield func(string) bool) error {
	if after == "" {
		yield("object")
	}
	return nil
}

func (s *switchingStore) Open(context.Context, string) (io.ReadCloser, string, error) {
	shown := s.next
	s.next = s.later
	return io.NopCloser(bytes.NewReader(shown)), "1", nil
}

func (s *switchingStore) Replace(_ context.Context, _, _ string, write func(io.Writer) error) error {
	return write(&s.written)
}

// Storage shows one object when the rotation reads headers, and another when it re-encrypts.
// It wins if it gets a signed forgery, or the second object in the first one's weaker form.
func TestGameReencryptionOfSwitchedObject(t *testing.T) {
	d, m := newLayered(t, protocol.SuiteTAE1, 2), plaintextOf(2*segments.Size)
	one, two := d.withFormat(1), d.withFormat(2)
	pipe1, pipe2 := sealed(t, withMode(t, one, "sealed"), "pipe", m, nil), sealed(t, withMode(t, two, "sealed"), "pipe", m, nil)
	for attack, store := range map[string]*switchingStore{
		"forged chunks":     {next: pipe2, later: forgeries(t, one, pipe1)["altered"]},
		"format 2 to 1":     {next: pipe1, later: pipe2},
		"file to pipe":      {next: pipe2, later: sealed(t, withMode(t, two, "sealed"), "file", m, nil)},
		"layered to sealed": {next: pipe2, later: sealed(t, withMode(t, two, "layered"), "pipe", m, nil)},
	} {
		var failure error
		for r, err := range one.Rotate(t.Context(), store, client.RotateOptions{Reencrypt: &client.Reencryption{IncludeActive: true}}) {
			failure = errors.Join(failure, err, r.Err)
		}
		if !errors.Is(failure, client.ErrChanged) || store.written.Len() > 0 {
			got, _ := decryptRing(t, two, store.written.Bytes(), nil)
			t.Errorf("%s: %v; the output releases %d bytes, forged: %v", attack, failure, len(got), !bytes.HasPrefix(m, got))
		}
	}
}
