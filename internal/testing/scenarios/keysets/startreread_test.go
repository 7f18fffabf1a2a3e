//go:build system

package keysets

import (
	"testing"
	"time"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/taetest"
)

// takeOut removes a disk's keyset files and returns them.
func takeOut(t *testing.T, d *disk.Sim) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	names, err := d.List("keysets")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		name = "keysets/" + name
		if files[name], err = d.ReadFile(name); err == nil {
			err = d.Remove(name)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return files
}

// As in TestGameRestoredBackup, but the keyset's files are missing when the node starts,
// and are put back while it runs. The node reads them again. It then waits for the others
// as it does at a start. Control: the operator confirms the state.
func TestGameRestoredWhileRunning(t *testing.T) {
	scenarios.Suites(t, func(t *testing.T, opts ...taetest.Option) {
		for _, kind := range []string{"files", "by hand"} {
			c := scenarios.NewCluster(t, 3, 2, opts...)
			k := c.Client("app").Keyset("default")
			for i := 1; i <= 3; i++ {
				if err := c.Await(i, "default", time.Minute); err != nil {
					t.Fatal(err)
				}
			}
			old := scenarios.MustSeal(t, k)
			corrupt, backup := c.StoppedCopy(3), c.StoppedCopy(2)
			time.Sleep(time.Minute)
			c.Rotate("default")
			c.Destroy(t, 1, 1, 2, 3)
			time.Sleep(time.Minute)
			c.Network.Partition([]int{1}, []int{2, 3})
			c.Swap(3, corrupt)
			if _, err := c.Node(3).Serve("default"); err != nil {
				t.Fatal(err)
			}
			files := takeOut(t, backup)
			c.Swap(2, backup)
			time.Sleep(time.Minute)
			for name, b := range files {
				if err := backup.WriteFileAtomic(name, b, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(time.Minute)
			if kind == "by hand" {
				if _, err := c.Node(2).Serve("default"); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(time.Minute)
			if want := kind == "by hand"; c.Opens(t, old) != want {
				t.Errorf("%s: an object of a destroyed epoch decrypts %v, want %v: %+v", kind, !want, want, c.Node(2).List())
			}
			// Another start is no way around it either.
			if kind == "files" {
				c.Stop(2)
				c.Start(2)
				time.Sleep(time.Minute)
				if c.Opens(t, old) {
					t.Errorf("an object of a destroyed epoch decrypts after a second start: %+v", c.Node(2).List())
				}
			}
			for i := 1; i <= 3; i++ {
				c.Stop(i)
			}
		}
	})
}
