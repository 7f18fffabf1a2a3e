package taetest

import (
	"maps"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/node/audit"
	"github.com/tae/tae/protocol"
)

// A node that cannot write its audit neither decrypts nor rotates, and encrypts
// only if its configuration allows that. The cluster works as long as the others are a
// quorum.
func TestAuditFailsClosed(t *testing.T) {
	for _, unrecorded := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := NewCluster(t, 3, 2, WithAudit(t.TempDir()), WithMetrics(), func(c *Cluster) { c.unrecorded = unrecorded })
			k := c.Client("app").Keyset("default")
			object := mustSeal(t, k)
			c.Rotate("default")
			decrypts := func() error {
				_, err := k.Decrypt(t.Context(), object, nil)
				return err
			}
			c.breakRecord(1)
			for range 5 {
				if err := decrypts(); err != nil {
					t.Fatal("one of three cannot record:", err)
				}
			}
			c.breakRecord(2) // node 3 alone is no quorum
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
			if _, body := opsOf(t, c, 1)("/metrics"); strings.Contains(body, "tae_audit_failures_total 0\n") {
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
				dir, mode, option := t.TempDir(), name, WithModes("sealed", "lattice", "recrypt")
				switch name {
				case "layered":
					option = withLayers(4)
				case "tae3":
					mode, option = "sealed", WithTAE3()
				case "tae3 layered":
					mode, option = "layered", withLayered3(4)
				}
				c := NewCluster(t, 2, 2, WithAudit(dir), option, WithClient("app", Rights{true, true, true}))
				k := c.Client("app").Keyset("default")
				store, read := &client.MemoryStore{}, sealRing(t, k, mode, []byte("a"))
				store.Put("read", read)
				store.Put("unread", sealRing(t, k, mode, []byte("b")))
				if _, err := openRing(t, k, read); err != nil {
					t.Fatal(err)
				}
				for range 2 {
					c.Rotate("default")
					for r, err := range k.Rotate(t.Context(), store, client.RotateOptions{}) {
						if err != nil || r.State != client.RotateMoved {
							t.Fatal(r, err)
						}
						store.Discard(r.Name)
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
func (c *Cluster) breakRecord(i int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[i].record.Close()
	c.nodes[i].record = nil // it is closed
}
