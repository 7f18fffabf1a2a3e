package scenarios

import (
	"fmt"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/protocol"
)

// EpochOfObject is the epoch in an object's header.
func EpochOfObject(t *testing.T, object []byte) uint16 {
	t.Helper()
	h, _, err := protocol.ParseHeader(object)
	must.Succeed(t, err)
	return h.Epoch
}

// CheckQuorums encrypts with each pair of nodes and decrypts with every other.
func CheckQuorums(t *testing.T, c *Cluster) {
	t.Helper()
	k := c.Client("app").Keyset("default")
	object, err := k.Encrypt(t.Context(), []byte("m"), nil)
	must.Succeed(t, err)
	for down := 1; down <= c.N; down++ {
		c.Stop(down)
		if got, err := k.Decrypt(t.Context(), object, nil); err != nil || string(got) != "m" {
			t.Errorf("without node %d: %v", down, err)
		}
		c.Start(down)
	}
}

// MoveAll moves objects to the active epoch.
func (c *Cluster) MoveAll(t *testing.T, objects [][]byte) (moved [][]byte) {
	t.Helper()
	return c.MoveAllWith(t, objects, client.RotateOptions{})
}

// MoveAllWith is MoveAll with options.
func (c *Cluster) MoveAllWith(t *testing.T, objects [][]byte, o client.RotateOptions) (moved [][]byte) {
	t.Helper()
	store := &client.MemoryStore{}
	for i, object := range objects {
		store.Put(fmt.Sprint(i), object)
	}
	for r, err := range c.Client("app").Keyset("default").Rotate(t.Context(), store, o) {
		if err != nil || r.Err != nil {
			t.Fatal(err, r.Err)
		}
	}
	for i := range objects {
		moved = append(moved, store.Get(fmt.Sprint(i)))
	}
	return moved
}

// MustOpen decrypts an object whose message is "m".
func MustOpen(t *testing.T, k *client.Keyset, object []byte, when string) {
	t.Helper()
	if got, err := k.Decrypt(t.Context(), object, nil); err != nil || string(got) != "m" {
		t.Errorf("%s: %q %v", when, got, err)
	}
}

func MustSeal(t *testing.T, k *client.Keyset) []byte {
	t.Helper()
	object, err := k.Encrypt(t.Context(), []byte("m"), nil)
	must.Succeed(t, err)
	return object
}

// Unchecked returns the keyset of a new client that encrypts with only t nodes.
func (c *Cluster) Unchecked() *client.Keyset {
	return c.Client("app", client.WithEncryptionChecks(client.ChecksNone)).Keyset("default")
}

// Opens reports whether an object opens for a client that has not asked before.
func (c *Cluster) Opens(t *testing.T, object []byte) bool {
	t.Helper()
	_, err := c.Client("app", client.WithTimeout(20*time.Second)).Keyset("default").Decrypt(t.Context(), object, nil)
	return err == nil
}
