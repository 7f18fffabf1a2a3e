package rotator_test

import (
	"bytes"
	"encoding/base64"
	"io"
	"strings"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/armortest"
	"github.com/tae/tae/internal/testing/rotatetest"
	"github.com/tae/tae/protocol"
)

// Pulumi's key still opens, with the standard decoder, once its first epoch is destroyed.
func TestRotateWrappedTransitValue(t *testing.T) {
	for _, suite := range []protocol.Suite{protocol.SuiteTAE1, protocol.SuiteTAE3} {
		c := rotatetest.New(t, suite)
		key := bytes.Repeat([]byte{7}, 32)
		s := rotatetest.StoreOf(armortest.Wrapped[0].Of(rotatetest.Encrypt(t, c.Keyset(), "message", key, nil)))
		c.NextEpoch()
		k := c.Keyset()
		rotatetest.MustRotate(t, k, s, client.RotateOptions{DryRun: true}, "o would move 1>2")
		rotatetest.MustRotate(t, k, s, client.RotateOptions{}, "o moved 1>2")
		rotatetest.MustRotate(t, k, s, client.RotateOptions{DryRun: true}, "o current 2>2")
		c.DestroyRetired()

		r, _, err := s.Open(t.Context(), "o")
		if err != nil {
			t.Fatal(err)
		}
		doc, _ := io.ReadAll(r)
		value, _ := base64.StdEncoding.DecodeString(strings.Fields(string(doc))[3])
		text, prefixed := strings.CutPrefix(string(value), "vault:v2:")
		object, _ := base64.StdEncoding.DecodeString(text)
		if got, err := k.Decrypt(t.Context(), object, nil); !prefixed || err != nil || !bytes.Equal(got, key) {
			t.Errorf("%v: got %x and %v from %s", suite, got, err, doc)
		}
	}
}
