//go:build system

package membership

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
	"github.com/tae/tae/taetest"
)

// One member makes proposals under all numbers that may come next, and the operators
// refuse them all. A reshare can still be proposed afterwards.
func TestReshareAllNumbersRefused(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 4, 2, taetest.WithTAE3(), taetest.WithMinThreshold(2))
		base := c.CertificateAt(t, 1, "default")
		for attempt := uint16(3); attempt <= 17; attempt++ { // a refresh under number 2 would be accepted by auto_accept
			c.SendProposal(t, 4, scenarios.NextTerms(base, attempt), base, 1, 2, 3)
		}
		second := scenarios.NextTerms(base, 2)
		second.Members, second.N = base.Members[1:], 3
		c.SendProposal(t, 4, second, base, 2, 3)
		for i := 1; i <= 3; i++ {
			for range 3 {
				_, _ = c.Node(i).Abort("default")
			}
		}
		// Now without the liar.
		for try := range 20 {
			k, err := c.Node(1).Reshare("default", scenarios.Sharing(2, 1, 2, 3))
			if err != nil {
				t.Errorf("try %d: %v", try, err)
				break
			}
			time.Sleep(5 * time.Second)
			done := 0
			for i := 2; i <= 3; i++ {
				if _, err := c.AcceptAny(i, "default", true); err == nil {
					done++
				} else {
					t.Logf("try %d, attempt %d: node %d: %v", try, k.Attempt, i, err)
				}
			}
			time.Sleep(10 * time.Second)
			if c.AwaitGeneration(1, "default", 2, time.Second) == nil {
				return
			}
			for i := 1; i <= 3; i++ {
				_, _ = c.Node(i).Abort("default")
			}
		}
		dump(t, c, 1, 2, 3)
		t.Error("no reshare without the liar is possible")
	})
}

// Operators accept proposals by the name of the keyset. After an honest proposal a liar
// sends another one, which the operators must not accept by mistake: with it, two liars
// of (5,3) would get shares with a threshold of two.
func TestReshareAcceptAnother(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 5, 3, taetest.WithTAE3(), taetest.WithMinThreshold(2))
		base := c.CertificateAt(t, 1, "default")
		if _, err := c.Node(1).Reshare("default", scenarios.Sharing(3, 1, 2, 3, 4)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		for i := 2; i <= 3; i++ { // the operators look
			if list := c.Node(i).List(); len(list) != 2 || list[1].State != "proposed" || list[1].T != 3 {
				t.Fatalf("%+v", list)
			}
		}
		evil := scenarios.NextTerms(base, 3)
		evil.Members, evil.N, evil.T = base.Members[1:], 4, 2
		if refused := c.SendProposal(t, 4, evil, base, 2, 3, 5); len(refused) > 0 {
			t.Logf("refused: %v", refused)
		}
		for i := 2; i <= 3; i++ { // and accept what they have seen
			if _, err := c.Node(i).Accept("default", false); err == nil {
				t.Errorf("the operator of node %d accepts without saying whose proposal it is", i)
			}
			k, err := c.Node(i).AcceptFrom("n1", "default", false)
			if err == nil && k.T != 3 {
				t.Errorf("the operator of node %d accepted n = %d, t = %d of %v", i, k.N, k.T, k.Members)
			}
		}
		// The liars take part.
		for range 10 {
			time.Sleep(time.Second)
			for i := 4; i <= 5; i++ {
				_, _ = c.AcceptAny(i, "default", true)
			}
		}
		if list := c.Node(5).List(); list[len(list)-1].Serving && list[len(list)-1].T == 2 {
			t.Error("nodes 4 and 5 hold two shares of a sharing of which two decrypt")
		}
	})
}

// The same if the liar itself has made the proposal that the operators have looked at.
func TestReshareAcceptLater(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 5, 3, taetest.WithTAE3(), taetest.WithMinThreshold(2))
		base := c.CertificateAt(t, 1, "default")
		for threshold := 3; threshold >= 2; threshold-- {
			terms := scenarios.NextTerms(base, uint16(5-threshold))
			terms.Members, terms.N, terms.T = base.Members[1:], 4, threshold
			if refused := c.SendProposal(t, 4, terms, base, 2); len(refused) > 0 {
				t.Fatal(refused)
			}
		}
		if k, err := c.Node(2).AcceptFrom("n4", "default", true); !errors.Is(err, node.ErrNameTaken) {
			t.Errorf("accepted t = %d: %v", k.T, err)
		}
		if _, err := c.Node(2).Abort("default"); err != nil {
			t.Error(err)
		}
		again := scenarios.NextTerms(base, 5)
		again.Members, again.N = base.Members[1:], 4
		c.SendProposal(t, 4, again, base, 2)
		if k, err := c.Node(2).AcceptFrom("n4", "default", true); err != nil || k.T != 3 {
			t.Errorf("once more: t = %d: %v", k.T, err)
		}
	})
}

// A liar withholds the certificate of a reshare with a higher threshold until the next
// one is complete, and then shows it to a client. The client must still be able to follow
// the others.
func TestReshareClientLedAside(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	for _, lied := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := scenarios.NewCluster(t, 5, 2, taetest.WithTAE3()) // clients as they are by default
			k := c.Client("app").Keyset("default")
			object := scenarios.MustSeal(t, k)
			honest := []int{1, 2, 4, 5}
			strip(c, 3, 3, honest...)
			if _, err := c.ProposeReshare("default", 4, 1, 2, 3, 4); err != nil {
				t.Fatal(err)
			}
			c.Stuck(t, 1, 2, 4)
			aside := c.CertificateAt(t, 3, "default")
			if _, err := c.Node(1).Abort("default"); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			c.Reshare("default", 2, 1, 2, 4, 5)
			if lied {
				refusal := (&protocol.Refusal{Code: protocol.CodeGeneration, Certificate: aside.Append(nil)}).Append(nil)
				c.Network.Lie(3, func(_, _ []byte) []byte { return refusal })
			}
			for _, i := range honest {
				c.Network.Slow(i, 100*time.Millisecond)
			}
			failed := 0
			for range 20 {
				if got, err := k.Decrypt(t.Context(), object, nil); err != nil || string(got) != "m" {
					failed++
					if failed == 1 {
						t.Logf("lied %v: %v", lied, err)
					}
				}
			}
			c.Network.Lie(3, nil)
			c.Stop(3)
			scenarios.MustOpen(t, k, object, "with the liar gone")
		})
	}
}

// A liar has begun an attempt with a node that leaves, under the same number as the real
// reshare. The node must still learn that it has left.
func TestReshareSameNumber(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 5, 2, taetest.WithTAE3(), taetest.WithMinThreshold(2))
		base := c.CertificateAt(t, 1, "default")
		if _, err := c.Node(1).Reshare("default", scenarios.Sharing(2, 1, 2, 3, 4)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		c.SendProposal(t, 4, scenarios.NextTerms(base, 2), base, 5) // a refresh, which node 5 accepts by itself
		for i := 2; i <= 4; i++ {
			if _, err := c.Node(i).AcceptFrom("n1", "default", true); err != nil {
				t.Fatal(err)
			}
		}
		for i := 1; i <= 4; i++ {
			if err := c.AwaitGeneration(i, "default", 2, time.Minute); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(2 * time.Minute)
		dump(t, c, 5)
		if c.Serving(5) > 0 {
			t.Error("node 5 keeps its old share, and serves the old generation")
		}
	})
}

// Nodes that are not members of a keyset accept another one with the same name. One liar
// must not be able to keep a new client away from both.
func TestReshareSameName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 5, 2, taetest.WithTAE3(), taetest.WithMembers(1, 2, 3), taetest.WithMinThreshold(2))
		object := scenarios.MustSeal(t, c.Client("app").Keyset("default"))
		if _, err := c.Node(4).Create(node.NewKeyset{Name: "default", Suite: protocol.SuiteTAE3, Threshold: 2, Members: []string{"n4", "n5"}, Modes: []string{"sealed"}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if list := c.Node(5).List(); len(list) != 1 || list[0].State != "proposed" {
			t.Fatalf("node 5 should wait for its operator: %+v", list)
		}
		running := c.Client("app").Keyset("default")
		scenarios.MustOpen(t, running, object, "a new client")

		// Control: once that operator accepts, there are two keysets, and a new client uses neither.
		if !c.Accept(5, "default", 1) {
			t.Fatal("node 5 cannot accept")
		}
		time.Sleep(time.Minute)
		if _, err := c.Client("app").Keyset("default").Encrypt(t.Context(), []byte("m"), nil); !errors.Is(err, client.ErrDispute) {
			t.Errorf("a new client that sees both keysets: %v", err)
		}
		scenarios.MustOpen(t, running, object, "a client that knows the first keyset")
	})
}

// Attacks on the resharing of keys, each by fewer than t members.

// snapshot is a copy of what a stopped node has on its disk.
func snapshot(c *scenarios.Cluster, i int) *disk.Sim {
	c.Stop(i)
	return c.Disk(i).Restart(1)
}

// restartLiar starts the liar with what it had at another time.
func restartLiar(c *scenarios.Cluster, liar int, d *disk.Sim, from ...int) {
	c.Stop(liar)
	c.ReplaceDisk(liar, d.Restart(1))
	c.Start(liar)
	strip(c, liar, 3, from...)
}

// strip is like withhold, but only removes the signature from the liar's messages and
// passes on the rest.
func strip(c *scenarios.Cluster, liar, index int, from ...int) {
	clean := func(message []byte) []byte {
		s := cryptobyte.String(message)
		var count uint16
		var size uint32
		if !s.Skip(2+16+2+2+1) || !s.ReadUint16(&count) || !s.Skip(32*int(count)) || !s.ReadUint32(&size) || !s.Skip(int(size)) || size > 0 {
			return nil
		}
		head := len(message) - len(s)
		list, ok := keygen.ReadStatements(&s)
		if !ok {
			return nil
		}
		list = slices.DeleteFunc(list, func(st *keygen.Statement) bool { return st.Kind == keygen.Certify && st.Sender == index })
		return keygen.AppendStatements(message[:head:head], list)
	}
	busy := (&protocol.Refusal{Code: protocol.CodeBusy}).Append(nil)
	c.Network.Lie(liar, func(req, resp []byte) []byte {
		if len(req) > 1 && req[1] == scenarios.OpExchange && len(resp) > 1 && resp[1] == 0 {
			if resp = clean(resp); resp == nil {
				return busy
			}
		}
		return resp
	})
	for _, i := range from {
		n := c.Node(i)
		c.Network.AddNode(i, c.Config.Members[i-1].Key, func(ctx context.Context, from netsim.Caller, req []byte) []byte {
			if from.Node == liar && len(req) > 1 && req[1] == scenarios.OpExchange {
				if req = clean(req); req == nil {
					return busy
				}
			}
			return n.Handle(ctx, protocol.Caller{Key: from.Key, Node: from.Node}, req)
		})
	}
}

func dump(t *testing.T, c *scenarios.Cluster, nodes ...int) {
	for _, i := range nodes {
		for _, k := range c.Node(i).List() {
			t.Logf("node %d: attempt %d generation %d %v: %s", i, k.Attempt, k.Generation, k.Members, k.State)
		}
	}
}

// crossing makes two certificates neither of which follows the other: D (version 2,
// attempt 5) of nodes 1 to 3, and C (version 3, attempt 3) of nodes 4, 5, 3 and 6, which
// starts from A (version 2, attempt 2) of all six. Node 3 lies and withholds its
// signatures. a and d are states of its disk. All nodes have seen A.
type crossing struct {
	c          *scenarios.Cluster
	base, A, D *protocol.Certificate
	a, d       *disk.Sim
}

var crossingHonest = []int{1, 2, 4, 5, 6}

func newCrossing(t *testing.T) *crossing {
	t.Helper()
	x := &crossing{c: scenarios.NewCluster(t, 6, 2, taetest.WithTAE3(), taetest.WithMembers(1, 2, 3), taetest.WithMinThreshold(2))}
	c := x.c
	x.base = c.CertificateAt(t, 1, "default")
	first := snapshot(c, 3)
	restartLiar(c, 3, first, crossingHonest...)
	if _, err := c.ProposeReshare("default", 2, 1, 2, 3, 4, 5, 6); err != nil {
		t.Fatal(err)
	}
	c.Stuck(t, crossingHonest...)
	x.A = c.CertificateAt(t, 3, "default")
	if _, err := c.Node(1).Abort("default"); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Minute) // the others hear of it
	x.a = snapshot(c, 3)
	// The liar proposes a refresh of the state that it has not given up, under a later
	// attempt.
	restartLiar(c, 3, first, crossingHonest...)
	if refused := c.SendProposal(t, 3, scenarios.NextTerms(x.base, 5), x.base, 1, 2, 3); len(refused) > 0 {
		t.Fatal(refused)
	}
	for i := 1; i <= 3; i++ {
		for !c.Accept(i, "default", 5) {
			time.Sleep(time.Second)
		}
	}
	c.Stuck(t, 1, 2)
	x.D = c.CertificateAt(t, 3, "default")
	if _, err := c.Node(1).Abort("default"); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Minute)
	x.d = snapshot(c, 3)
	restartLiar(c, 3, x.a, crossingHonest...)
	c.Present(t, 3, x.A, crossingHonest...)
	for _, i := range crossingHonest {
		if err := c.AwaitGeneration(i, "default", 2, time.Minute); err != nil {
			t.Fatal(err)
		}
	}
	if x.A.Attempt != 2 || x.D.Attempt != 5 || x.D.Version != x.A.Version {
		t.Fatal(x.A.Attempt, x.D.Attempt)
	}
	return x
}

// One liar in a keyset with t = 2 shows a certificate with a lower version and a higher
// attempt. All honest members of the newest certificate must not erase their shares
// because of it.
func TestReshareEraseByLowerVersion(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		x := newCrossing(t)
		c := x.c
		k := c.Client("app").Keyset("default")
		object := scenarios.MustSeal(t, k)
		if _, err := c.ProposeReshare("default", 2, 4, 5, 3, 6); err != nil {
			t.Fatal(err)
		}
		c.Stuck(t, 4, 5, 6)
		C := c.CertificateAt(t, 3, "default")
		if C.Attempt != 3 || C.Version != 3 {
			t.Fatal(C.Attempt, C.Version)
		}
		c.Present(t, 3, x.D, 4, 5, 6) // makes them leave, and forget C, which is complete
		c.Present(t, 3, C, 1, 2)
		for range 3 { // everybody hears everything
			time.Sleep(time.Minute)
			c.Present(t, 3, C, crossingHonest...)
			c.Present(t, 3, x.D, crossingHonest...)
		}
		c.Stop(3)
		dump(t, c, crossingHonest...)
		if got := c.Serving(crossingHonest...); got < 2 {
			t.Errorf("%d of five honest nodes serve the keyset", got)
		}
		scenarios.MustOpen(t, k, object, "a client that is open")
		scenarios.MustOpen(t, c.Client("app").Keyset("default"), object, "a new client")
	})
}

// With the same two certificates, a liar must not be able to keep a new client away for
// ever: it shows D, which the client could take for another keyset.
func TestReshareIncomparableDispute(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		x := newCrossing(t)
		c := x.c
		object := scenarios.MustSeal(t, c.Client("app").Keyset("default"))
		for _, i := range crossingHonest { // nothing is withheld any more
			c.Stop(i)
			c.Start(i)
		}
		c.Network.Lie(3, nil)
		c.Reshare("default", 2, 4, 5, 3, 6)
		scenarios.MustOpen(t, c.Client("app").Keyset("default"), object, "control: nobody lies")
		answer := cryptobyte.NewBuilder([]byte{1, 0, 0, 1})
		answer.AddUint32(uint32(len(x.D.Append(nil))))
		answer.AddBytes(x.D.Append(nil))
		shown := answer.BytesOrPanic()
		c.Network.Lie(3, func(req, resp []byte) []byte {
			if protocol.RequestOp(req) == 16 {
				return shown
			}
			return resp
		})
		scenarios.MustOpen(t, c.Client("app").Keyset("default"), object, "a new client, one node of which lies")
	})
}
