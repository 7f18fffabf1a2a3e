//go:build system

package requests

import (
	"errors"
	"io/fs"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/rotatetest"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// A cluster makes objects in the ring modes, moves them through several epochs, and
// destroys the old epochs. Decryptions of the lattice object stay counted when all nodes
// restart.
func TestRingEpochs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 3, 3, taetest.WithModes("sealed", "lattice", "recrypt"), taetest.WithClient("app", taetest.Rights{Encrypt: true, Decrypt: true, Rotate: true}), taetest.WithClient("mover", taetest.Rights{Rotate: true}))
		app := c.Client("app").Keyset("default")
		_, each := protocol.DecryptionLimits(3, 3)
		s := &client.MemoryStore{}
		for _, mode := range []string{"lattice", "recrypt"} {
			s.Put(mode, rotatetest.EncryptPipe(t, app, mode, []byte("m "+mode), nil))
		}
		check := func(when string) {
			t.Helper()
			for _, mode := range []string{"lattice", "recrypt"} {
				if m, err := rotatetest.Decrypt(t, app, s.Get(mode), nil); err != nil || string(m) != "m "+mode {
					t.Errorf("%s, %s: %v", when, mode, err)
				}
			}
		}
		used := 0
		for epoch := uint16(2); epoch <= 3; epoch++ {
			c.Rotate("default")
			check("before the move")
			for r, err := range c.Client("mover").Keyset("default").Rotate(t.Context(), s, client.RotateOptions{MinResponses: 3}) {
				if err != nil || r.State != client.RotateMoved || r.Unchecked { // all of n answer, and 2t-1 is more
					if err != nil || r.State != client.RotateMoved {
						t.Fatalf("%v %+v", err, r)
					}
				}
			}
			c.Destroy(t, epoch-1, 1, 2, 3)
			check("after the move")
			used += 2
			for i := 1; i <= 3; i++ {
				c.Stop(i)
			}
			for i := 1; i <= 3; i++ {
				c.Start(i)
			}
			for i := 1; i <= 3; i++ {
				if err := c.AwaitEpoch(i, "default", epoch, time.Minute); err != nil {
					t.Fatal(err)
				}
			}
		}
		if _, err := rotatetest.Decrypt(t, c.Client("mover").Keyset("default"), s.Get("recrypt"), nil); !errors.Is(err, client.ErrDenied) {
			t.Errorf("the right to rotate decrypts: %v", err)
		}
		if testing.Short() {
			return // decryptions of lattice objects are slow
		}
		for ; used < each; used++ {
			if _, err := rotatetest.Decrypt(t, app, s.Get("lattice"), nil); err != nil {
				t.Fatalf("decryption %d of %d: %v", used+1, each, err)
			}
		}
		if _, err := rotatetest.Decrypt(t, app, s.Get("lattice"), nil); !errors.Is(err, client.ErrSpent) {
			t.Errorf("after %d: %v", each, err)
		}
	})
}

// A node that lost its disk takes the counts of the others with its keys.
func TestRingRepairCounts(t *testing.T) {
	t.Parallel()
	c := scenarios.NewCluster(t, 3, 2, taetest.WithModes("sealed", "lattice"))
	k := c.Client("app").Keyset("default")
	object := rotatetest.EncryptPipe(t, k, "lattice", []byte("m"), nil)
	c.With(func() {
		for range 12 {
			if _, err := rotatetest.Decrypt(t, k, object, nil); err != nil {
				t.Fatal(err)
			}
		}
	}, 1, 2) // t members must vouch for a count
	c.Stop(3)
	if err := c.Disk(3).Remove(scenarios.LedgerName); err != nil && !errors.Is(err, fs.ErrNotExist) { // it may never have been asked
		t.Fatal(err)
	}
	c.Start(3)
	c.Lose(t, 3)
	if _, err := c.Node(3).Repair("default"); err != nil {
		t.Fatal(err)
	}
	if err := c.AwaitEpoch(3, "default", 1, time.Minute); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Second)
	after, err := c.Disk(3).ReadFile(scenarios.LedgerName)
	if err != nil || len(after) < 5+89 || (len(after)-5)%89 != 0 { // a line for each member with a higher count
		t.Errorf("%d bytes of counts after the repair: %v", len(after), err)
	}
	if m, err := rotatetest.Decrypt(t, k, object, nil); err != nil || string(m) != "m" {
		t.Error(err)
	}
}

// A node that is restored from an old backup takes over the counts of the others before
// it serves.
func TestRingRestoredCounts(t *testing.T) {
	c := scenarios.NewCluster(t, 3, 2, taetest.WithModes("sealed", "lattice"))
	k := c.Client("app").Keyset("default")
	object := rotatetest.EncryptPipe(t, k, "lattice", []byte("m"), nil)
	old := c.StoppedCopy(3)
	c.With(func() {
		for range 12 {
			if _, err := rotatetest.Decrypt(t, k, object, nil); err != nil {
				t.Fatal(err)
			}
		}
	}, 1, 2) // t members must vouch for a count
	c.Swap(3, old)
	if err := c.Await(3, "default", time.Minute); err != nil {
		t.Fatal(err)
	}
	after, err := c.Disk(3).ReadFile(scenarios.LedgerName)
	if err != nil || len(after) < 5+89 || (len(after)-5)%89 != 0 {
		t.Errorf("%d bytes of counts when it serves: %v", len(after), err)
	}
}
