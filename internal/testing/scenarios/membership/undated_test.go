//go:build system

package membership

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/taetest"
)

const day = 24 * time.Hour

// monthlyCluster has the keyset on n1 to n3, in an epoch that is 20 days old.
func monthlyCluster(t *testing.T, opts ...taetest.Option) *scenarios.Cluster {
	c := scenarios.NewCluster(t, 4, 2, append(opts, taetest.WithMembers(1, 2, 3), taetest.WithMinThreshold(2), taetest.WithMinEpochAge(29*day))...)
	setClocks(c, 20*day)
	return c
}

func setClocks(c *scenarios.Cluster, ahead time.Duration) {
	for i := 1; i <= c.N; i++ {
		c.SetClock(i, ahead)
	}
}

func restart(c *scenarios.Cluster, i int) {
	c.Stop(i)
	c.Start(i)
	time.Sleep(time.Minute)
}

func wantMarks(t *testing.T, c *scenarios.Cluster, i, want int) {
	t.Helper()
	if names, _ := c.Disk(i).List("undated"); len(names) != want { // the directory may be missing
		t.Fatalf("n%d has the marks %q, want %d", i, names, want)
	}
}

func loseIndex(t *testing.T, c *scenarios.Cluster) (undated int) {
	c.Stop(3)
	must.Succeed(t, c.Disk(3).Remove("index.tae"))
	c.Start(3)
	return 3
}

func repairAll(t *testing.T, c *scenarios.Cluster) (undated int) {
	c.Stop(3)
	c.NewDisk(t, 3, true)
	c.Start(3)
	_, err := c.Node(3).Repair("default")
	must.Succeed(t, err)
	return 3
}

func addMember(_ *testing.T, c *scenarios.Cluster) (undated int) {
	c.Reshare("default", 2, 1, 2, 3, 4)
	return 4
}

// A node that cannot date an epoch joins its successor. It skips no other check, and no other member skips that one.
func TestUndatedEpoch(t *testing.T) {
	t.Parallel()
	tae3 := []taetest.Option{taetest.WithTAE3()}
	for name, test := range map[string]struct {
		opts   []taetest.Option
		forget func(*testing.T, *scenarios.Cluster) int
	}{
		"new member":      {tae3, addMember},
		"tae1 repair":     {nil, repairAll},
		"tae3 repair":     {tae3, repairAll},
		"tae1 lost index": {nil, loseIndex},
		"tae3 lost index": {tae3, loseIndex},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := monthlyCluster(t, test.opts...)
				undated := test.forget(t, c)
				time.Sleep(time.Minute)
				restart(c, undated)
				wantMarks(t, c, undated, 1)
				wantMarks(t, c, 2, 0)
				for _, k := range node.ControlOf(c.Node(undated)).Keysets.Snapshot() {
					if age := time.Duration(k.AgeSeconds) * time.Second; age > time.Hour {
						t.Fatalf("the epoch is backdated by %v, which would hasten closing and destruction", age)
					}
				}

				rotateAt(t, c, 1, "default")
				if got := c.EpochState(2, "default", 2); got != "proposed" {
					t.Fatalf("n2 has joined after 20 days: %q", got)
				}
				setClocks(c, 30*day)
				for _, i := range []int{1, 2, undated} {
					must.Succeed(t, c.AwaitEpoch(i, "default", 2, time.Minute))
				}
				wantMarks(t, c, undated, 0)

				rotateAt(t, c, 1, "default")
				if got := c.EpochState(undated, "default", 3); got != "proposed" {
					t.Fatalf("n%d has joined a second epoch: %q", undated, got)
				}
			})
		})
	}
}

// Operators' scripts approve each epoch under order_approvals, and would fail if the node had joined it already.
func TestUndatedEpochNeedsAutoAccept(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := monthlyCluster(t)
		c.AutoAccept, c.OrderApprovals = false, 2
		restart(c, 2)
		loseIndex(t, c)
		time.Sleep(time.Minute)

		rotateAt(t, c, 1, "default")
		_, err := c.Node(2).Accept("default", false)
		must.Succeed(t, err)
		time.Sleep(time.Minute)
		if got := c.EpochState(3, "default", 2); got != "proposed" {
			t.Fatalf("n3 has joined an early epoch: %q", got)
		}
	})
}

// The node that removes a mark may crash first, or run a release that does not know marks.
func TestUndatedMarksEnd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := monthlyCluster(t)
		loseIndex(t, c)
		keyset := c.CertificateAt(t, 1, "default").Keyset
		must.Succeed(t, c.Disk(3).WriteFileAtomic("undated/"+keyset.String()+"-2", nil, 0o600))
		must.Succeed(t, c.Disk(3).WriteFileAtomic("undated/"+strings.Repeat("0", 32)+"-1", nil, 0o600))
		restart(c, 3)
		wantMarks(t, c, 3, 1)

		must.Succeed(t, node.ControlOf(c.Node(3)).Keysets.Delete(keyset))
		wantMarks(t, c, 3, 0)
	})
}
