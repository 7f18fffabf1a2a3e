//go:build system

package membership

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// withholdEpoch lets n4 alone complete epoch 2, stops it, and returns its certificate.
func withholdEpoch(t *testing.T, c *scenarios.Cluster) *protocol.Certificate {
	t.Helper()
	c.Withhold(4, 4, 1, 2, 3)
	if _, err := c.Node(1).Rotate("default"); err != nil {
		t.Fatal(err)
	}
	c.Stuck(t, 1, 2, 3)
	defer c.Stop(4)
	return c.CertificatesAt(t, 4)[0]
}

// Under tae3 an aborted replacement may be signed elsewhere, so its fence stays.
func TestFenceOutlastsAbort(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 5, 2, taetest.WithTAE3(), taetest.WithMembers(1, 2, 3, 4))
		cert := withholdEpoch(t, c)
		for _, i := range []int{2, 3, 5, 1} {
			if err := swapper(c, i).Begin(swapOf(c)); err != nil {
				t.Fatal(err)
			}
			advanceSwap(t, c, i)
		}
		if _, err := c.Node(1).Abort("default"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		for from, want := range []uint16{1, 2} { // n4, then n3, which stays
			c.Present(t, 4-from, cert, 1)
			if c.CertificateAt(t, 1, "default").Epoch != want {
				t.Errorf("shown by n%d: %q", 4-from, c.StatesOf(1, "default"))
			}
		}
	})
}

// n1 signs the replacement, and n3 keeps its own signature back and claims to hold the epoch.
func TestSignedReplacementExcludesEpoch(t *testing.T) {
	t.Parallel()
	scenarios.Suites(t, func(t *testing.T, options ...taetest.Option) {
		c := scenarios.NewCluster(t, 5, 2, append(options, taetest.WithMembers(1, 2, 3, 4))...)
		cert := withholdEpoch(t, c)
		c.Withhold(3, 3, 1, 2, 5)
		for _, i := range []int{2, 3, 5, 1, 2, 3, 5} {
			if err := swapper(c, i).Begin(swapOf(c)); err != nil {
				t.Fatal(err)
			}
			advanceSwap(t, c, i)
			time.Sleep(time.Second)
		}
		time.Sleep(time.Minute)
		c.Present(t, 3, cert, 1)
		if states := c.StatesOf(1, "default"); !slices.Contains(states, "waiting for signatures") || c.CertificateAt(t, 1, "default").Epoch != 1 {
			t.Errorf("n1 has %q", states)
		}
	})
}

// n4 has a certificate for epoch 2, which n5 cannot know.
func TestNewcomerSkipsOmittedEpoch(t *testing.T) {
	t.Parallel()
	scenarios.Suites(t, func(t *testing.T, options ...taetest.Option) {
		c := scenarios.NewCluster(t, 5, 2, append(options, taetest.WithMembers(1, 2, 3, 4))...)
		withholdEpoch(t, c)
		runSwap(t, c)
		if c.Suite == protocol.SuiteTAE3 {
			rotateAt(t, c, 5, "default")
			for _, i := range []int{1, 2, 3} {
				c.AcceptReplacement(t, i, 5)
			}
		}
		c.Serves(t, 3, 2, 1, 2, 3, 5)
	})
}

// n1 aborts a keyset that n4 has completed, and n4 then shows it to n2.
func TestSignedKeysetOutlastsOneAbort(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 5, 2, taetest.WithoutKeyset(), taetest.WithMembers(1, 2, 3, 4))
		c.Withhold(4, 4, 1, 2, 3)
		if err := c.Propose("default"); err != nil {
			t.Fatal(err)
		}
		for _, i := range []int{2, 3, 4} {
			c.AcceptReplacement(t, i, 1)
		}
		c.Stuck(t, 1, 2, 3)
		cert := c.CertificateAt(t, 4, "default")
		c.Stop(4)
		_, err := c.Node(1).Abort("default")
		if err := errors.Join(err, swapper(c, 1).Begin(swapOf(c))); err != nil {
			t.Fatal(err)
		}
		advanceSwap(t, c, 1)
		c.Present(t, 4, cert, 2)
		runSwap(t, c)
		c.Serves(t, 1, 2, 1, 2, 3, 5)
	})
}

func TestExposureLastsUntilAllHaveDestroyed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 5, 2, taetest.WithMembers(1, 2, 3, 4))
		c.Stop(4)
		runSwap(t, c)
		time.Sleep(time.Minute)
		for _, nodes := range [][]int{{1}, {2, 3, 5}} {
			c.Destroy(t, 1, nodes...)
			time.Sleep(time.Minute)
			if exposed := c.Node(1).List()[0].Exposed; exposed != (len(nodes) == 1) {
				t.Errorf("after %v: exposed is %v", nodes, exposed)
			}
		}
	})
}
