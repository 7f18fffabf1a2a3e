package keysets_test

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/taetest"
)

// With the blindings of a repair, its messages give the helpers' shares. A refresh makes these
// shares worthless to a thief only if the blindings are gone too.
func TestRefreshForgetsRepairs(t *testing.T) {
	testtier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		c := taetest.NewCluster(t, 4, 2, taetest.WithTAE3())
		runs := func() (count int) {
			for i := 1; i <= 4; i++ {
				count += node.ControlOf(c.Node(i)).Keysets.RepairRuns()
			}
			return count
		}
		c.Stop(4)
		names, err := c.Disk(4).List("keysets")
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			if err := c.Disk(4).Remove("keysets/" + name); err != nil {
				t.Fatal(err)
			}
		}
		c.Start(4)
		if _, err := c.Node(4).Repair("default"); err != nil {
			t.Fatal(err)
		}
		if err := c.Await(4, "default", time.Minute); err != nil {
			t.Fatal(err)
		}
		if runs() == 0 {
			t.Fatal("nobody helped")
		}
		c.Reshare("default", 2, 1, 2, 3, 4)
		time.Sleep(time.Minute)
		if count := runs(); count > 0 {
			t.Errorf("the blindings of %d repairs are still there", count)
		}
	})
}

func TestHelperWipesSeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := taetest.NewCluster(t, 3, 2, taetest.WithTAE3())
		seed := bytes.Repeat([]byte{7}, 32)
		mask, err := node.ControlOf(c.Node(1)).Keysets.MaskFor(t.Context(), "default", secret.New(seed))
		if err != nil || len(bytes.Trim(mask.Expose(), "\x00")) == 0 {
			t.Errorf("no mask to send: %v", err)
		}
		if !bytes.Equal(seed, make([]byte, 32)) {
			t.Error("the seed is still in memory")
		}
	})
}
