package interop

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"

	"github.com/tink-crypto/tink-go/v2/aead"
	"github.com/tink-crypto/tink-go/v2/keyset"
	"github.com/tink-crypto/tink-go/v2/tink"

	"github.com/tae/tae/client"
	"github.com/tae/tae/taetest"
)

var (
	_ tink.AEADWithContext = (*client.AEAD)(nil)
	_ tink.StreamingAEAD   = (*client.StreamingAEAD)(nil)
)

// Tink's envelope encryption wraps its keys under a keyset, of at most 4 KiB: with 210
// keys an epoch, and under tae3.
func TestTinkEnvelope(t *testing.T) {
	for name, cluster := range map[string]*taetest.Cluster{"tae1": taetest.NewCluster(t, 10, 5), "tae3": taetest.NewCluster(t, 3, 2, taetest.WithTAE3())} {
		k := cluster.Client("app").Keyset("default")
		envelope, err := aead.NewKMSEnvelopeAEADWithContext(aead.AES256GCMKeyTemplate(), k.AEAD())
		if err != nil {
			t.Fatal(err)
		}
		data := bytes.Repeat([]byte("much "), 100_000)
		ct, err := envelope.EncryptWithContext(t.Context(), data, []byte("aad"))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		pt, err := envelope.DecryptWithContext(t.Context(), ct, []byte("aad"))
		if err != nil || !bytes.Equal(pt, data) {
			t.Errorf("%s: %v", name, err)
		}
		if _, err := envelope.DecryptWithContext(t.Context(), ct, []byte("other")); err == nil {
			t.Errorf("%s: opens with other associated data", name)
		}
	}
}

// A Tink keyset is stored encrypted under one of ours.
func TestTinkKeyset(t *testing.T) {
	k := taetest.NewCluster(t, 3, 2).Client("app").Keyset("default")
	h, err := keyset.NewHandle(aead.AES256GCMKeyTemplate())
	if err != nil {
		t.Fatal(err)
	}
	var stored bytes.Buffer
	if err := h.WriteWithContext(t.Context(), keyset.NewJSONWriter(&stored), k.AEAD(), []byte("a")); err != nil {
		t.Fatal(err)
	}
	again, err := keyset.ReadWithContext(t.Context(), keyset.NewJSONReader(&stored), k.AEAD(), []byte("a"))
	if err != nil {
		t.Fatal(err)
	}
	one, two := primitive(t, h), primitive(t, again)
	ct, err := one.Encrypt([]byte("m"), nil)
	if err != nil {
		t.Fatal(err)
	}
	if pt, err := two.Decrypt(ct, nil); err != nil || string(pt) != "m" {
		t.Error(err)
	}
}

func primitive(t *testing.T, h *keyset.Handle) tink.AEAD {
	t.Helper()
	a, err := aead.New(h)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// A function that knows only Tink's interfaces works with ours, errors included.
func TestTinkStreaming(t *testing.T) {
	k := taetest.NewCluster(t, 3, 2).Client("app").Keyset("default")
	var s tink.StreamingAEAD = k.StreamingAEAD(t.Context())
	var object bytes.Buffer
	w, err := s.NewEncryptingWriter(&object, []byte("a"))
	if err != nil {
		t.Fatal(err)
	}
	data := bytes.Repeat([]byte("stream "), 50_000)
	if _, err := w.Write(data); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	read := func(b, aad []byte) ([]byte, error) {
		r, err := s.NewDecryptingReader(bytes.NewReader(b), aad)
		if err != nil {
			if r != nil {
				t.Error("a reader beside an error")
			}
			return nil, err
		}
		return io.ReadAll(r)
	}
	if got, err := read(object.Bytes(), []byte("a")); err != nil || !bytes.Equal(got, data) {
		t.Error(err)
	}
	if _, err := read(object.Bytes(), []byte("b")); !errors.Is(err, client.ErrAuthentication) {
		t.Errorf("other associated data: %v", err)
	}
	if _, err := read(object.Bytes()[:object.Len()-1], []byte("a")); !errors.Is(err, client.ErrAuthentication) {
		t.Errorf("cut off: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := k.AEAD().EncryptWithContext(ctx, nil, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: %v", err)
	}
}
