//go:build system

package keysets

import (
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/taetest"
)

// A member says that it has destroyed a retired epoch, and waits until the operators
// accept something else: a proposal that has not arrived yet, or was accepted already.
// That must not destroy the epoch at the others.
func TestAcceptDestroysNothing(t *testing.T) {
	t.Parallel()
	scenarios.Suites(t, func(t *testing.T, opts ...taetest.Option) {
		c := scenarios.NewCluster(t, 4, 2, append(opts, taetest.WithMinEpochAge(24*time.Hour))...)
		k := c.Client("app").Keyset("default")
		old := scenarios.MustSeal(t, k)
		for epoch := uint16(2); epoch <= 3; epoch++ {
			if _, err := c.Node(1).Rotate("default"); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			for i := 2; i <= 4; i++ {
				if _, err := c.Node(i).Accept("default", false); err != nil {
					t.Fatal(err)
				}
				_, _ = c.Node(i).Accept("default", false)
			}
			for i := 1; i <= 4; i++ {
				if err := c.AwaitEpoch(i, "default", epoch, time.Minute); err != nil {
					t.Fatal(err)
				}
			}
			if epoch == 2 { // node 4 lies from here on
				if _, err := c.Node(4).Destroy("default", 1); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
			}
		}
		scenarios.MustOpen(t, k, old, "no operator has ordered to destroy epoch 1")
	})
}

// With auto_accept, no node erases its keys because one member says that it has destroyed
// an epoch. It does when t members say so: one of them is honest, and did it by its
// operator's order.
func TestAutoAcceptDestroysNothingForOne(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("lets hours pass")
	}
	scenarios.Suites(t, func(t *testing.T, opts ...taetest.Option) {
		c := scenarios.NewCluster(t, 4, 2, append(opts, taetest.WithMinEpochAge(2*time.Minute))...)
		k := c.Client("app").Keyset("default")
		old := scenarios.MustSeal(t, k)
		time.Sleep(3 * time.Minute)
		c.Rotate("default")
		if _, err := c.Node(4).Destroy("default", 1); err != nil { // the liar
			t.Fatal(err)
		}
		time.Sleep(10 * time.Minute)
		scenarios.MustOpen(t, k, old, "no honest member's operator has ordered to destroy epoch 1")
		if _, err := c.Node(1).Destroy("default", 1); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		for i := 1; i <= 4; i++ {
			if got := c.EpochState(i, "default", 1); !strings.HasPrefix(got, "destroyed by all") {
				t.Errorf("node %d: %q", i, got)
			}
		}
	})
}
