//go:build system

package keysets

import (
	"cmp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/testing/rotatetest"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/taetest"
)

// spoilFile removes a file of a stopped node, or flips a bit of it.
func spoilFile(t *testing.T, c *scenarios.Cluster, i int, file string, remove bool) {
	t.Helper()
	content, err := c.Disk(i).ReadFile(file)
	switch {
	case err != nil:
	case remove || len(content) == 0:
		err = c.Disk(i).Remove(file)
	default:
		content[len(content)/4] ^= 1
		err = c.Disk(i).WriteFileAtomic(file, content, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// closedEpochCluster has closed epoch 1 at all nodes. It also returns an object of that
// epoch and the key files of epochs 1 and 2.
func closedEpochCluster(t *testing.T) (c *scenarios.Cluster, object []byte, keyFiles map[string]string) {
	t.Helper()
	c = scenarios.NewCluster(t, 3, 2)
	object, err := c.Client("app").Keyset("default").Encrypt(t.Context(), []byte("m"), nil)
	if err != nil {
		t.Fatal(err)
	}
	c.Rotate("default")
	for i := 1; i <= 3; i++ {
		if _, err := c.Node(i).CloseEpoch("default", 1, false); err != nil {
			t.Fatal(err)
		}
	}
	prefix := "keysets/" + c.Node(1).List()[0].ID
	return c, object, map[string]string{"epoch1": prefix + "-1-1.keys", "epoch2": prefix + "-2-1.keys"}
}

// Whichever files a quorum loses, a closed epoch stays closed, also after a second start.
func TestLostFilesKeepEpochClosed(t *testing.T) {
	for _, files := range []string{"seal.tae", "incarnation.tae", "index.tae", "epoch1", "epoch2", "index.tae epoch2"} {
		for _, remove := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				c, object, keyFiles := closedEpochCluster(t)
				for i := 1; i <= 2; i++ {
					c.Stop(i)
					for file := range strings.FieldsSeq(files) {
						spoilFile(t, c, i, cmp.Or(keyFiles[file], file), remove)
					}
				}
				for range 2 {
					for i := 1; i <= 2; i++ {
						c.Stop(i)
						if err := c.TryStart(i); (err != nil) != (files == "seal.tae") {
							t.Fatalf("%s, removed %v: start: %v", files, remove, err)
						}
					}
					time.Sleep(10 * time.Second)
					if _, err := c.Client("app").Keyset("default").Decrypt(t.Context(), object, nil); err == nil {
						t.Errorf("%s, removed %v: the closed epoch decrypts", files, remove)
					}
				}
			})
		}
	}
}

// After the loss of its index a node serves the active epoch, retires it as usual, and
// reopens the closed one on its operator's command.
func TestLostIndexRecovers(t *testing.T) {
	for _, also := range []string{"", "epoch1", "epoch2", "restore"} {
		synctest.Test(t, func(t *testing.T) {
			c, _, keyFiles := closedEpochCluster(t)
			saved := c.Backup(t, 3, false)
			c.Stop(3)
			spoilFile(t, c, 3, "index.tae", false)
			if also == "restore" {
				spoilFile(t, c, 3, keyFiles["epoch2"], true)
				c.WriteIdentity(t, 3)
				if _, err := c.Restore(3, saved, true); err != nil {
					t.Fatal(err)
				}
			} else if also != "" {
				spoilFile(t, c, 3, keyFiles[also], true)
			}
			c.Start(3)
			if _, err := c.Node(3).Repair("default"); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second)
			c.Rotate("default")
			for i, want := range []string{"closed", "retired", "active"} {
				if got := c.EpochState(3, "default", uint16(i+1)); got != want {
					t.Errorf("%q: epoch %d is %q, want %q", also, i+1, got, want)
				}
			}
			if k, err := c.Node(3).CloseEpoch("default", 1, true); err != nil || k.State != "retired" {
				t.Errorf("%q: reopened: %q, %v", also, k.State, err)
			}
		})
	}
}

// A lost ledger does not reset the budget of decryptions. A repair rebuilds it, but not
// from a member whose own counts are incomplete.
func TestLostLedgerGrantsNothing(t *testing.T) {
	for _, remove := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c := scenarios.NewCluster(t, 2, 2, taetest.WithModes("sealed", "lattice"))
			object := rotatetest.EncryptPipe(t, c.Client("app").Keyset("default"), "lattice", []byte("m"), nil)
			expect := func(when string, decrypts bool) {
				t.Helper()
				if _, err := rotatetest.Decrypt(t, c.Client("app").Keyset("default"), object, nil); (err == nil) != decrypts {
					t.Fatalf("removed %v, %s: %v", remove, when, err)
				}
			}
			lose := func(i int, file string, remove bool) {
				c.Stop(i)
				spoilFile(t, c, i, file, remove)
				c.Start(i)
			}
			repair := func(i int) {
				if _, err := c.Node(i).Repair("default"); err != nil {
					t.Fatal(err)
				}
				time.Sleep(5 * time.Second)
			}
			expect("intact", true)
			lose(1, "decryptions.mark", true)
			expect("without the mark, as earlier versions left it", true)
			lose(1, scenarios.LedgerName, remove)
			expect("lost", false)
			repair(1)
			expect("repaired", true)

			lose(1, scenarios.LedgerName, true)
			lose(2, scenarios.LedgerName, remove)
			repair(1)
			repair(2)
			expect("lost at both", false)
			lose(1, "decryptions.mark", true)
			repair(2)
			expect("incomplete counts accepted", true)
		})
	}
}
