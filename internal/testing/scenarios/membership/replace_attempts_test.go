//go:build system

package membership

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
	"github.com/tae/tae/taetest"
)

// proposeFar lets a member propose that a newcomer takes the place of old, under any attempt.
func proposeFar(t *testing.T, c *scenarios.Cluster, from, old, newcomer int, attempt uint16, to ...int) {
	t.Helper()
	live := c.CertificatesAt(t, 1)
	key := func(i int) [32]byte { return [32]byte(c.Config.Members[i-1].Key) }
	terms, r, err := protocol.NewReplacement(live, live[0].Position(key(old)), key(newcomer), attempt)
	if err != nil {
		t.Fatal(err)
	}
	s, err := keygen.ProposeReplacement(terms, r, live[0], terms.Position(key(from)), c.Nodes[from].Key)
	if err != nil {
		t.Fatal(err)
	}
	if refused := c.SendStatement(t, from, s, to...); len(refused) > 0 {
		t.Fatal(refused)
	}
}

// A member that is to be replaced proposes replacements itself, under the highest numbers that
// the others take. Their operators refuse them, and replace it all the same, wherever they give
// the order and whomever it has asked.
func TestReplaceAfterRefused(t *testing.T) {
	t.Parallel()
	for name, asked := range map[string][]int{"all": {1, 2, 3}, "one": {1}, "newcomer": {5}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := scenarios.NewCluster(t, 5, 2, taetest.WithMembers(1, 2, 3, 4), taetest.WithMinThreshold(2))
				objects := twoEpochs(t, c)
				for _, i := range asked {
					old := 3
					if i == 3 {
						old = 2
					}
					proposeFar(t, c, 4, old, 5, 65, i)
					if _, err := c.Node(i).Abort("default"); err != nil {
						t.Fatal(err)
					}
				}
				time.Sleep(time.Second)
				c.Replace(t, 1, 4, 5, 2, 3, 5)
				c.Serves(t, 3, 2, 1, 2, 3, 5)
				openAll(t, c, c.Client("app").Keyset("default"), objects, "afterwards", 1, 2, 3, 5)
			})
		})
	}
}

// A newcomer is asked to come under the last number of all. It can still come under another, and
// propose a replacement itself.
func TestReplaceLastAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 6, 2, taetest.WithMembers(1, 2, 3, 4), taetest.WithMinThreshold(2))
		twoEpochs(t, c)
		proposeFar(t, c, 4, 3, 5, 65535, 5)
		c.AcceptReplacement(t, 5, 4) // its operator was told that node 3 is lost
		if _, err := c.Node(5).Abort("default"); err != nil {
			t.Fatal(err)
		}
		c.Replace(t, 1, 4, 5, 2, 3, 5)
		c.Serves(t, 3, 2, 1, 2, 3, 5)
		c.Stop(3)
		c.Replace(t, 5, 3, 6)
		time.Sleep(time.Second) // before, to accept what node 5 asks for would be to give it keys
		for _, i := range []int{1, 2, 6} {
			c.AcceptReplacement(t, i, 5)
		}
		c.Serves(t, 4, 3, 1, 2, 5, 6)
	})
}

// A member proposes one replacement after the other, whenever an operator refuses one. That
// operator can still propose to replace it, and repeats its own proposal with retry.
func TestReplaceBesideFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 5, 2, taetest.WithMembers(1, 2, 3, 4), taetest.WithMinThreshold(2))
		twoEpochs(t, c)
		proposeFar(t, c, 4, 3, 5, 10, 1)
		if _, err := c.Node(1).Abort("default"); err != nil {
			t.Fatal(err)
		}
		proposeFar(t, c, 4, 3, 5, 20, 1)
		if _, err := c.Node(1).ReplaceMember("default", node.Newcomer{Old: "n4", New: "n5"}); err != nil {
			t.Fatal(err)
		}
		for range 2 { // its own, then the liar's
			if _, err := c.Node(1).Abort("default"); err != nil {
				t.Fatal(err)
			}
		}
		c.Stop(1)
		c.Start(1)
		if k, err := c.Node(1).Retry("default"); err != nil || k.Members[3] != "n5" {
			t.Errorf("%+v, %v", k, err)
		}
	})
}

// A replacement has a high number, since the member that proposes it has skipped some. The next
// epoch is possible all the same.
func TestReplaceFarThenRotate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 5, 2, taetest.WithMembers(1, 2, 3, 4), taetest.WithMinThreshold(2))
		twoEpochs(t, c)
		c.Stop(3)
		proposeFar(t, c, 4, 3, 5, 65, 1, 2, 5)
		for _, i := range []int{1, 2, 5} {
			c.AcceptReplacement(t, i, 4)
		}
		c.AcceptReplacement(t, 4, 4)
		c.Serves(t, 3, 2, 1, 2, 4, 5)
	})
}

// stall has a member propose something under a high number, which the others accept. It then
// takes no part, and they give that up.
func stall(t *testing.T, c *scenarios.Cluster, liar int, terms *protocol.Terms, base *protocol.Certificate, others ...int) {
	t.Helper()
	c.Network.Partition([]int{liar}, others)
	if refused := c.SendProposal(t, liar, terms, base, others...); len(refused) > 0 {
		t.Fatal(refused)
	}
	for _, i := range others {
		if _, err := c.Node(i).Accept("default", false); err != nil {
			t.Fatal(err)
		}
	}
	for _, i := range others {
		if _, err := c.Node(i).Abort("default"); err != nil {
			t.Fatal(err)
		}
	}
	c.Network.Heal()
}

// A member stalls next epochs under the highest numbers that the others take. It is replaced, and
// the epoch that ends the use of its keys is made all the same.
func TestReplaceAfterStalledEpochs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 5, 2, taetest.WithMembers(1, 2, 3, 4), taetest.WithMinThreshold(2))
		base := c.CertificateAt(t, 1, "default")
		for _, attempt := range []uint16{64, 128} {
			next := base.Terms
			next.Epoch, next.Attempt = 2, attempt
			stall(t, c, 4, &next, base, 1, 2, 3)
		}
		c.Replace(t, 1, 4, 5, 2, 3, 5)
		c.Serves(t, 2, 2, 1, 2, 3, 5)
	})
}

// The same with refreshes, before a spare node takes the place of the member.
func TestReshareAfterStalledRefreshes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 5, 2, taetest.WithTAE3(), taetest.WithMembers(1, 2, 3, 4), taetest.WithMinThreshold(2))
		base := c.CertificateAt(t, 1, "default")
		for _, attempt := range []uint16{65, 129} {
			stall(t, c, 4, scenarios.NextTerms(base, attempt), base, 1, 2, 3)
		}
		c.Reshare("default", 2, 1, 2, 3, 5)
	})
}
