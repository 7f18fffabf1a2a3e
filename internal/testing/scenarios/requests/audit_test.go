//go:build system

package requests

import (
	"maps"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/node/audit"
	"github.com/tae/tae/internal/testing/clusterstate"
	"github.com/tae/tae/internal/testing/rotatetest"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// A node that cannot write its audit neither decrypts nor rotates, and encrypts
// only if its configuration allows that. The cluster works as long as the others are a
// quorum.
func TestAuditFailsClosed(t *testing.T) {
	for _, unrecorded := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := scenarios.NewCluster(t, 3, 2, taetest.WithAudit(t.TempDir()), taetest.WithMetrics(), scenarios.WithState(func(s *clusterstate.State) { s.EncryptWithoutAudit = unrecorded }))
			k := c.Client("app").Keyset("default")
			object := scenarios.MustSeal(t, k)
			c.Rotate("default")
			decrypts := func() error {
				_, err := k.Decrypt(t.Context(), object, nil)
				return err
			}
			breakRecord(c, 1)
			for range 5 {
				if err := decrypts(); err != nil {
					t.Fatal("one of three cannot record:", err)
				}
			}
			breakRecord(c, 2) // node 3 alone is no quorum
			if err := decrypts(); err == nil || !strings.Contains(err.Error(), "cannot write its audit log") {
				t.Errorf("decrypted without a record, or %v", err)
			}
			if _, err := k.Encrypt(t.Context(), []byte("m"), nil); (err == nil) != unrecorded {
				t.Errorf("encryption, where configuration lets it go on (%v): %v", unrecorded, err)
			}
			store := &client.MemoryStore{}
			store.Put("object", object)
			for r, err := range k.Rotate(t.Context(), store, client.RotateOptions{}) {
				if err == nil && r.State == client.RotateMoved {
					t.Error("an object was moved without a record")
				}
			}
			if _, body := scenarios.OpsOf(t, c, 1)("/metrics"); strings.Contains(body, "tae_audit_failures_total 0\n") {
				t.Error("no metric of it")
			}
		})
	}
}

// The ID in today's header finds a decryption from two rotations ago, and only that object's.
func TestAuditFindsObjectAcrossRotations(t *testing.T) {
	for _, name := range []string{"sealed", "layered", "lattice", "recrypt", "tae3", "tae3 layered"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir, mode, option := t.TempDir(), name, taetest.WithModes("sealed", "lattice", "recrypt")
				switch name {
				case "layered":
					option = scenarios.WithLayers(4)
				case "tae3":
					mode, option = "sealed", taetest.WithTAE3()
				case "tae3 layered":
					mode, option = "layered", withLayered3(4)
				}
				c := scenarios.NewCluster(t, 2, 2, taetest.WithAudit(dir), option, taetest.WithClient("app", taetest.Rights{Encrypt: true, Decrypt: true, Rotate: true}))
				k := c.Client("app").Keyset("default")
				store, read := &client.MemoryStore{}, rotatetest.EncryptPipe(t, k, mode, []byte("a"), nil)
				store.Put("read", read)
				store.Put("unread", rotatetest.EncryptPipe(t, k, mode, []byte("b"), nil))
				if _, err := rotatetest.Decrypt(t, k, read, nil); err != nil {
					t.Fatal(err)
				}
				for range 2 {
					c.Rotate("default")
					for r, err := range k.Rotate(t.Context(), store, client.RotateOptions{MinResponses: 2}) {
						if err != nil || r.State != client.RotateMoved {
							t.Fatal(r, err)
						}
					}
				}
				for name, want := range map[string]map[string]bool{"read": {"decrypt": true, "rotate": true}, "unread": {"rotate": true}} {
					if got := firstEpochOperations(t, filepath.Join(dir, "n1"), store.Get(name)); !maps.Equal(got, want) {
						t.Errorf("%s: %v, want %v", name, got, want)
					}
				}
			})
		})
	}
}

func firstEpochOperations(t *testing.T, dir string, object []byte) map[string]bool {
	t.Helper()
	var h protocol.Header
	if _, err := h.Parse(object); err != nil {
		t.Fatal(err)
	}
	files, err := audit.Files(dir)
	if err != nil {
		t.Fatal(err)
	}
	ops := map[string]bool{}
	unidentified, err := audit.Search(files, audit.Query{Objects: []string{h.AuditID()}}, func(a audit.Access) error {
		if a.Epoch == 1 {
			ops[a.Op] = true
		}
		return nil
	})
	if err != nil || unidentified > 0 {
		t.Fatal(unidentified, err)
	}
	return ops
}

// breakRecord makes every further line of a node's record fail.
func breakRecord(c *scenarios.Cluster, i int) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.Nodes[i].Audit.Close()
	c.Nodes[i].Audit = nil // it is closed
}
