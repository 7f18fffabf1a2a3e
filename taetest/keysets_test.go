package taetest_test

import (
	"bytes"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/taetest"
)

// auto_accept stops at 32 keysets an hour. Parallel tests that share a cluster create theirs at once.
func TestCreateManyKeysets(t *testing.T) {
	testtier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		c := taetest.NewCluster(t, 2, 2, taetest.WithModes("sealed"))
		app := c.Client("app")

		var group sync.WaitGroup
		for i := range 70 {
			group.Go(func() {
				name := fmt.Sprint("test-", i)
				c.Create(name)
				if _, err := app.Keyset(name).Encrypt(t.Context(), []byte("m"), nil); err != nil {
					t.Errorf("%s: %v", name, err)
				}
			})
		}
		group.Wait()
	})
}

func TestCreateWithAnyModes(t *testing.T) {
	for _, modes := range [][]string{{"layered"}, {"recrypt"}, {"sealed", "layered"}, {"sealed", "layered", "lattice", "recrypt"}} {
		synctest.Test(t, func(t *testing.T) {
			c := taetest.NewCluster(t, 2, 2, taetest.WithModes(modes...))
			for _, mode := range modes {
				k, err := c.Client("app").Keyset("default").WithMode(mode)
				must.Succeed(t, err)
				if err := k.EncryptWriter(t.Context(), new(bytes.Buffer), nil).Close(); err != nil {
					t.Errorf("%s of %q: %v", mode, modes, err)
				}
			}
		})
	}
}

func TestRotateFollowsTheMembers(t *testing.T) {
	testtier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		c := taetest.NewCluster(t, 5, 2, taetest.WithTAE3(), taetest.WithMembers(2, 3, 4))
		if got := c.Rotate("default"); got != 2 {
			t.Errorf("got epoch %d, want 2", got)
		}

		c.Stop(2) // so it never learns that it has left
		c.Reshare("default", 2, 3, 4, 5)
		if got := c.Rotate("default"); got != 3 {
			t.Errorf("after the reshare: got epoch %d, want 3", got)
		}
		must.Succeed(t, c.AwaitEpoch(5, "default", 3, 0))
	})
}

// synctest fails the test if the goroutines of the first node remain.
func TestStartAfterCrashLeavesNoNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := taetest.NewCluster(t, 2, 2)
		c.Network.Crash(1)
		c.Start(1)

		_, err := c.Client("app").Keyset("default").Encrypt(t.Context(), []byte("m"), nil)
		must.Succeed(t, err)
	})
}
