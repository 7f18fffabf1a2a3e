//go:build system

package membership

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// These tests are about what one lying member can do to a reshare.

// A member withholds its signature and completes the certificate alone. After the others
// have given up the reshare, it shows the certificate to the members that leave, which
// erase their shares. The others have kept their new shares, and adopt the certificate
// when they see it.
func TestReshareWithheldSignatureLoss(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 5, 3, taetest.WithTAE3(), taetest.WithMinThreshold(2))
		object := scenarios.MustSeal(t, c.Client("app").Keyset("default"))
		c.Withhold(3, 3, 1, 2)
		if _, err := c.ProposeReshare("default", 2, 1, 2, 3); err != nil {
			t.Fatal(err)
		}
		c.Stuck(t, 1, 2)
		for i := 4; i <= 5; i++ {
			if list := c.Node(i).List(); len(list) != 1 || scenarios.Files(t, c, i) != 1 || !strings.HasPrefix(list[0].State, "left") {
				t.Fatalf("node %d has not erased its share: %+v", i, list)
			}
		}
		for i := 1; i <= 2; i++ {
			if _, err := c.Node(i).Abort("default"); err != nil {
				t.Fatal(err)
			}
		}
		c.Stop(3) // for good
		time.Sleep(time.Minute)
		for i := 1; i <= 2; i++ {
			if list := c.Node(i).List(); len(list) != 1 || !list[0].Serving || list[0].Generation != 2 || scenarios.Files(t, c, i) != 1 {
				t.Errorf("node %d: %+v", i, list)
			}
		}
		scenarios.MustOpen(t, c.Client("app").Keyset("default"), object, "afterwards")
	})
}

// The same when nobody leaves: the liar shows the certificate only to clients. They pass
// it on, and a further reshare excludes the liar.
func TestReshareWithheldSignatureClients(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	for _, restart := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := scenarios.NewCluster(t, 3, 2, taetest.WithTAE3(), taetest.WithMinThreshold(2))
			k := c.Client("app").Keyset("default")
			object := scenarios.MustSeal(t, k)
			c.Withhold(3, 3, 1, 2)
			if _, err := c.ProposeReshare("default", 2, 1, 2, 3); err != nil {
				t.Fatal(err)
			}
			c.Stuck(t, 1, 2)
			for i := 1; i <= 2; i++ {
				if _, err := c.Node(i).Abort("default"); err != nil {
					t.Fatal(err)
				}
				if restart {
					c.Stop(i)
					c.Start(i)
				}
			}
			if got := c.CertificateAt(t, 3, "default").Generation; got != 2 {
				t.Fatalf("the liar shows generation %d", got)
			}
			for range 5 {
				scenarios.MustOpen(t, k, object, "a client that is open")
			}
			scenarios.MustOpen(t, c.Client("app").Keyset("default"), object, "a new client")
			c.Reshare("default", 2, 1, 2)
			scenarios.MustOpen(t, k, object, "without the liar")
		})
	}
}

// A reshare that waits for a member that never comes back is given up. The next one
// succeeds without that member, also if all others had certified the first.
func TestReshareAroundDeadMember(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 5, 2, taetest.WithTAE3(), taetest.WithMinThreshold(2))
		object := scenarios.MustSeal(t, c.Client("app").Keyset("default"))
		c.Stop(3)
		if _, err := c.Node(1).Reshare("default", node.NewSharing{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if _, err := c.Node(1).Abort("default"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) // the others hear of it
		c.Reshare("default", 2, 1, 2, 4, 5)
		c.Withhold(5, 4, 1, 2, 4)
		if _, err := c.ProposeReshare("default", 3, 1, 2, 4, 5); err != nil {
			t.Fatal(err)
		}
		c.Stuck(t, 1, 2, 4)
		if _, err := c.Node(1).Abort("default"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		c.Reshare("default", 2, 1, 2, 4)
		for _, i := range []int{1, 2, 4} {
			if scenarios.Files(t, c, i) != 1 {
				t.Errorf("node %d keeps %d files", i, scenarios.Files(t, c, i))
			}
		}
		scenarios.MustOpen(t, c.Client("app").Keyset("default"), object, "afterwards")
	})
}

// A member cannot use up the attempt numbers with one proposal.
func TestReshareAttemptJump(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 3, 2, taetest.WithTAE3())
		base := c.CertificateAt(t, 1, "default")
		if refused := c.SendProposal(t, 3, scenarios.NextTerms(base, 65535), base, 1, 2); len(refused) != 2 {
			t.Errorf("refused: %v", refused)
		}
		// One within the bound waits for the operators, whatever auto_accept says.
		if refused := c.SendProposal(t, 3, scenarios.NextTerms(base, 16), base, 1, 2); len(refused) != 0 {
			t.Errorf("refused: %v", refused)
		}
		for i := 1; i <= 2; i++ {
			if list := c.Node(i).List(); len(list) != 2 || list[1].State != "proposed" {
				t.Errorf("node %d: %+v", i, list)
			}
			if _, err := c.Node(i).Abort("default"); err != nil {
				t.Error(err)
			}
		}
		c.Reshare("default", 2, 1, 2, 3)
	})
}

// If a member sends different proposals to different members, each operator can refuse
// them with one command.
func TestReshareTwoProposals(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 3, 2, taetest.WithTAE3())
		object := scenarios.MustSeal(t, c.Client("app").Keyset("default"))
		base := c.CertificateAt(t, 1, "default")
		c.Stop(3)
		for i := 1; i <= 2; i++ {
			if refused := c.SendProposal(t, 3, scenarios.NextTerms(base, uint16(1+i)), base, i); len(refused) > 0 {
				t.Fatal(refused)
			}
		}
		time.Sleep(time.Minute)
		if list := c.Node(2).List(); len(list) != 3 {
			t.Fatalf("node 2 should list the keyset and both proposals: %+v", list)
		}
		for i := 1; i <= 2; i++ {
			if _, err := c.Node(i).Abort("default"); err != nil {
				t.Fatal(err)
			}
		}
		c.Start(3)
		time.Sleep(time.Minute)
		for i := 1; i <= 3; i++ {
			if k, err := c.Node(i).Abort("default"); !errors.Is(err, node.ErrUnknownKeyset) {
				t.Errorf("node %d had more to abort: %+v, %v", i, k, err)
			}
		}
		// Node 1 proposes, because only it knows which attempt number it has used up.
		c.Reshare("default", 2, 1, 2, 3)
		if got := c.CertificateAt(t, 2, "default").Generation; got != 2 {
			t.Errorf("generation %d after the reshare, want 2", got)
		}
		scenarios.MustOpen(t, c.Client("app").Keyset("default"), object, "afterwards")
	})
}

// A node without a share cannot propose a reshare. A member whose proposal is refused
// does not block the others.
func TestReshareStrangerProposes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 4, 2, taetest.WithTAE3(), taetest.WithMembers(1, 2, 3), taetest.WithMinThreshold(2))
		base := c.CertificateAt(t, 1, "default")
		terms := scenarios.NextTerms(base, 2)
		terms.Members = append(append([][32]byte{}, base.Members...), c.Config.Members[3].Key)
		terms.N = 4
		if refused := c.SendProposal(t, 4, terms, base, 1, 2, 3); len(refused) != 3 {
			t.Errorf("refused: %v", refused)
		}
		if refused := c.SendProposal(t, 3, terms, base, 1, 2); len(refused) != 0 { // control: a member may
			t.Errorf("refused: %v", refused)
		}
		if _, err := c.Node(1).Reshare("default", node.NewSharing{}); !errors.Is(err, node.ErrNameTaken) {
			t.Errorf("beside a proposal: %v", err)
		}
		for i := 1; i <= 2; i++ {
			if _, err := c.Node(i).Abort("default"); err != nil {
				t.Error(err)
			}
		}
		if refused := c.SendProposal(t, 3, terms, base, 1, 2); len(refused) != 2 {
			t.Errorf("refused proposals come again: %v", refused)
		}
		c.Reshare("default", 2, 1, 2, 3)
	})
}

// A member tells two halves of the keyset different things. To go on without each other,
// both halves need their operators' confirmation that the other half is gone.
func TestReshareFork(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 5, 2, taetest.WithTAE3())
		c.Network.Partition([]int{1, 2, 3}, []int{4, 5})
		if _, err := c.Node(1).Reshare("default", scenarios.Sharing(2, 1, 2, 3)); !errors.Is(err, node.ErrUsage) || !strings.Contains(err.Error(), "--leavers-are-gone") {
			t.Errorf("got %v", err)
		}
		with := scenarios.Sharing(2, 1, 2)
		with.LeaversGone = true
		if _, err := c.Node(1).Reshare("default", with); !errors.Is(err, node.ErrUsage) {
			t.Errorf("two of five, as the other three could: %v", err)
		}
		with = scenarios.Sharing(2, 1, 2, 3)
		with.LeaversGone = true
		if _, err := c.Node(1).Reshare("default", with); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if _, err := c.Node(2).AcceptFrom("n1", "default", false); !errors.Is(err, node.ErrUsage) {
			t.Errorf("accepted without the word: %v", err)
		}
	})
}

// An old member shows a new client the first certificate, which the whole cluster has
// signed. The newer one counts, although fewer nodes signed it.
func TestReshareStaleWholeCertificate(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 5, 4, taetest.WithTAE3(), taetest.WithMinThreshold(2))
		object := scenarios.MustSeal(t, c.Client("app").Keyset("default"))
		old := c.Node(5).Handle(t.Context(), protocol.Caller{Key: [32]byte(c.Config.Clients["app"])}, protocol.KeysetsRequest("default", 0))
		c.Reshare("default", 2, 1, 2, 3, 4)
		c.Network.Lie(5, func(_, _ []byte) []byte { return old })
		scenarios.MustOpen(t, c.Client("app").Keyset("default"), object, "generation 2")
		c.Reshare("default", 2, 1, 2, 3)
		scenarios.MustOpen(t, c.Client("app").Keyset("default"), object, "generation 3")
	})
}

// liars makes a certificate of a keyset "default" that nodes 4 and 5 have made among
// themselves, on disks of their own, and nodes that serve it.
func liars(t *testing.T, c *scenarios.Cluster) (*protocol.Certificate, map[int]*node.Node) {
	t.Helper()
	other := scenarios.NewCluster(t, 5, 2, taetest.WithTAE3(), taetest.WithoutKeyset(), scenarios.WithKeysOf(c))
	if _, err := other.Node(4).Create(node.NewKeyset{Name: "default", Suite: protocol.SuiteTAE3, Threshold: 2, Members: []string{"n4", "n5"}, Modes: []string{"sealed"}}); err != nil {
		t.Fatal(err)
	}
	for !other.Accept(5, "default", 1) {
		time.Sleep(5 * time.Millisecond)
	}
	for _, i := range []int{4, 5} {
		if err := other.Await(i, "default", time.Minute); err != nil {
			t.Fatal(err)
		}
	}
	return other.CertificateAt(t, 4, "default"), map[int]*node.Node{4: other.Node(4), 5: other.Node(5)}
}

// lieWith lets nodes 4 and 5 serve their own keyset beside the real ones.
func lieWith(c *scenarios.Cluster, evil map[int]*node.Node, otherwise func(req, resp []byte) []byte) {
	app := [32]byte(c.Config.Clients["app"])
	for i, n := range evil {
		c.Network.Lie(i, func(req, resp []byte) []byte {
			if op := protocol.RequestOp(req); op < protocol.OpMember && op != protocol.OpStatus {
				if answer := n.Handle(context.Background(), protocol.Caller{Key: app}, req); len(answer) > 1 && protocol.Code(answer[1]) == protocol.CodeOK {
					return answer
				}
			}
			return otherwise(req, resp)
		})
	}
}

// Fewer than t members cannot pass off their own keyset as the real one: not by a refusal
// under another keyset, not by answering first, and not by contradicting the others.
func TestGamePlantedKeyset(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	for what, g := range map[string]struct {
		minThreshold         int
		refusalsOnly, fooled bool
	}{
		"as it is":                  {},
		"control: two are believed": {minThreshold: 2, fooled: true},
		// The threshold would admit the certificate, so only its source keeps it out.
		"refusals only": {minThreshold: 2, refusalsOnly: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := scenarios.NewCluster(t, 5, 3, taetest.WithTAE3(), scenarios.WithKeyset("other"), taetest.WithMinThreshold(g.minThreshold))
			fake, evil := liars(t, c)
			c.Create("default")
			cl := c.Client("app")
			if _, err := cl.Keyset("other").Encrypt(t.Context(), []byte("m"), nil); err != nil {
				t.Fatal(err)
			}
			plant := (&protocol.Refusal{Code: protocol.CodeUnknownEpoch, Text: "x", Certificate: fake.Append(nil)}).Append(nil)
			var refusals atomic.Int64
			lieWith(c, evil, func(req, resp []byte) []byte {
				if protocol.RequestOp(req) == protocol.OpEncrypt {
					refusals.Add(1)
					return plant
				}
				return resp
			})
			for i := 1; i <= 3; i++ {
				c.Network.Slow(i, 1500*time.Millisecond)
			}
			for range 10 {
				scenarios.MustSeal(t, cl.Keyset("other"))
			}
			if refusals.Load() == 0 {
				t.Fatalf("%s: no refusal carried the forged certificate", what)
			}
			if g.refusalsOnly {
				c.Network.Lie(4, nil)
				c.Network.Lie(5, nil)
			}
			fooled := 0
			for _, k := range []*client.Keyset{cl.Keyset("default"), c.Client("app").Keyset("default")} {
				object, err := k.Encrypt(t.Context(), []byte("for all five"), nil)
				if err != nil {
					t.Errorf("%s: %v", what, err)
				}
				if strings.Contains(string(object), string(fake.Keyset[:])) {
					fooled++
				}
			}
			if (fooled > 0) != g.fooled {
				t.Errorf("%s: %d of 2 clients encrypt under the liars' keys", what, fooled)
			}
		})
	}
}
