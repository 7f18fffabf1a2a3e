//go:build system

package requests

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/clusterstate"
	"github.com/tae/tae/internal/testing/rotatetest"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

func withLayered3(layers int) taetest.Option {
	return scenarios.WithState(func(s *clusterstate.State) {
		s.Suite, s.Modes, s.Layers = protocol.SuiteTAE3, []string{"layered"}, layers
	})
}

// An object is rotated through a whole era, each time with one of three nodes down. Only
// re-encryption takes it into the next era.
func TestLayered3Era(t *testing.T) {
	t.Parallel()
	layers := testtier.Pick(t, 3, protocol.MaxLayers)
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 3, 2, withLayered3(layers), taetest.WithClient("app", taetest.Rights{Encrypt: true, Decrypt: true, Rotate: true}))
		k, store, plain := c.Client("app").Keyset("default"), &client.MemoryStore{}, bytes.Repeat([]byte("layer"), 20000)
		store.Put("f", rotatetest.EncryptPipe(t, k, "layered", plain, nil))
		rotates := func(o client.RotateOptions) (ok bool) {
			before := bytes.Clone(store.Get("f"))
			for r, err := range k.Rotate(t.Context(), store, o) {
				ok = err == nil && r.Err == nil
			}
			after := store.Get("f")
			if got, err := rotatetest.Decrypt(t, k, after, nil); err != nil || !bytes.Equal(got, plain) || len(after) != len(before) {
				t.Fatalf("%d bytes became %d: %v", len(before), len(after), err)
			}
			return ok && !bytes.HasSuffix(after, before[len(before)-32:])
		}
		for i := range layers {
			epoch := c.Rotate("default")
			c.Stop(1 + i%3)
			if !rotates(client.RotateOptions{}) {
				t.Fatalf("not rotated to epoch %d", epoch)
			}
			c.Start(1 + i%3)
			for n := 1; n <= 3; n++ {
				if _, err := c.Node(n).Destroy("default", epoch-1); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(10 * time.Second)
		}
		_, err := c.Node(1).NewEra(t.Context(), "default")
		for n := 2; n <= 3 && err == nil; n++ {
			time.Sleep(time.Minute)
			_, err = c.Node(n).AcceptFrom("n1", "default", false)
		}
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if rotates(client.RotateOptions{}) || !rotates(client.RotateOptions{Reencrypt: &client.Reencryption{}}) {
			t.Error("the next era must be reached by re-encryption, and only so")
		}
	})
}
