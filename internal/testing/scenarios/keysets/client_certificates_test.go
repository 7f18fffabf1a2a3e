//go:build system

package keysets

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gtank/ristretto255"

	"github.com/tae/tae/client"
	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/sig/bls"
	"github.com/tae/tae/taetest"
)

// A node is outdated if it has signed newer shares and does not hold them. It serves
// nothing until it is repaired. These tests are about what a liar, or the node's own
// past, can make of that.

// givenUp makes a reshare that all nodes except node 3 give up. Node 3 alone has its
// complete certificate, and node 2 is restored from an older backup.
func givenUp(t *testing.T, c *scenarios.Cluster) *protocol.Certificate {
	t.Helper()
	backup := c.StoppedCopy(2)
	c.Withhold(3, 3, 1, 2, 4)
	if _, err := c.ProposeReshare("default", 2, 1, 2, 3, 4); err != nil {
		t.Fatal(err)
	}
	c.Stuck(t, 1, 2, 4)
	for _, i := range []int{1, 2, 4} {
		if _, err := c.Node(i).Abort("default"); err != nil {
			t.Fatal(err)
		}
	}
	cert := c.CertificateAt(t, 3, "default")
	if cert.Generation != 2 {
		t.Fatalf("node 3 has generation %d", cert.Generation)
	}
	c.Stop(3)
	c.Stop(2)
	c.ReplaceDisk(2, backup)
	c.Start(2)
	time.Sleep(20 * time.Second)
	return cert
}

// A liar shows the certificate only to the restored node. That node passes it on, and the
// others, which still hold the shares, adopt it. So one repair is enough, whatever the
// liar does then.
func TestOutdatedByOneLiar(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 4, 2, taetest.WithTAE3())
		object := scenarios.MustSeal(t, c.Client("app").Keyset("default"))
		cert := givenUp(t, c)
		c.Present(t, 3, cert, 2)
		time.Sleep(10 * time.Minute)
		if _, err := c.Node(2).Repair("default"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		c.Present(t, 3, cert, 2)
		time.Sleep(10 * time.Minute)
		if got := c.Serving(1, 2, 4); got != 3 {
			t.Errorf("%d of 3 honest nodes serve", got)
		}
		c.Stop(4)
		if !c.Opens(t, object) {
			t.Error("n-t nodes are down, and the object does not open")
		}
	})
}

// An outdated node does not confirm to starting members that its generation is the
// newest.
func TestOutdatedVouchesForNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 4, 2, taetest.WithTAE3())
		old := c.CertificateAt(t, 1, "default")
		c.Present(t, 3, givenUp(t, c), 2)
		time.Sleep(time.Minute)
		const start = byte(protocol.OpMember) + 5 // what a member that starts asks
		answer := c.Node(2).Handle(t.Context(), protocol.Caller{Key: [32]byte(c.Config.Members[0].Key), Node: 1}, append([]byte{1, start}, old.Keyset[:]...))
		const confirmed = 2
		if digest := old.Digest(); answer[2]&confirmed != 0 && [32]byte(answer[3:]) == digest {
			t.Error("node 2 says, as a confirmed member, that generation 1 is the newest")
		}
	})
}

// A node leaves a keyset, comes back, and is restored from a backup of the time when it
// had left. The repair that its status recommends helps.
func TestOutdatedAfterLeaving(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 4, 2, taetest.WithTAE3())
		c.Reshare("default", 2, 1, 2, 3)
		time.Sleep(time.Minute)
		backup := c.StoppedCopy(4)
		c.Reshare("default", 2, 1, 2, 3, 4)
		time.Sleep(time.Minute)
		c.Stop(4)
		c.ReplaceDisk(4, backup)
		c.Start(4)
		time.Sleep(2 * time.Minute)
		if c.Serving(4) != 0 {
			t.Fatal("node 4 serves shares that its backup cannot have")
		}
		if _, err := c.Node(4).Repair("default"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Minute)
		if c.Serving(4) != 1 {
			t.Error("node 4 does not serve after its repair")
		}
	})
}

// Node 5 completes epoch 2 alone. The operators of the others give it up, and have the keys
// that their nodes keep of it erased, as the program advises before a member is replaced. Then
// the liar shows the certificate, to one node or to all: they go on serving epoch 1, since
// nobody else holds epoch 2.
func TestErasedEpochOfOneLiar(t *testing.T) {
	t.Parallel()
	for _, shown := range [][]int{{1}, {1, 2, 3, 4}} {
		for name, opts := range map[string][]taetest.Option{"tae1": nil, "tae3": {taetest.WithTAE3()}} {
			t.Run(fmt.Sprintf("%s to %d", name, len(shown)), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := scenarios.NewCluster(t, 5, 2, opts...)
					object := scenarios.MustSeal(t, c.Client("app").Keyset("default"))
					cert := epochOfOneLiar(t, c)
					c.Destroy(t, 2, 1, 2, 3, 4)
					c.Stop(2)
					c.Start(2)
					time.Sleep(time.Minute)
					c.Present(t, 5, cert, shown...)
					time.Sleep(10 * time.Minute)
					if got := c.Serving(1, 2, 3, 4); got != 4 {
						t.Errorf("%d of 4 honest nodes serve", got)
					}
					if !c.Opens(t, object) {
						t.Error("the object does not open")
					}
				})
			})
		}
	}
}

// The control: where t others hold the epoch, the node whose operator had it erased is
// outdated, and a repair brings its keys back.
func TestErasedEpochOfOthers(t *testing.T) {
	t.Parallel()
	for name, opts := range map[string][]taetest.Option{"tae1": nil, "tae3": {taetest.WithTAE3()}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := scenarios.NewCluster(t, 5, 2, opts...)
				cert := epochOfOneLiar(t, c)
				c.Destroy(t, 2, 1)
				c.Stop(1)
				c.Start(1)
				time.Sleep(time.Minute)
				c.Present(t, 5, cert, 2, 3, 4)
				time.Sleep(2 * time.Minute)
				if _, err := c.Node(1).Repair("default"); err != nil {
					t.Fatal(err)
				}
				time.Sleep(2 * time.Minute)
				if got := c.EpochState(1, "default", 2); got != "active" {
					t.Errorf("after the repair epoch 2 is %q at node 1", got)
				}
				k := c.Client("app").Keyset("default")
				scenarios.MustOpen(t, k, scenarios.MustSeal(t, k), "after the repair")
			})
		})
	}
}

// epochOfOneLiar has epoch 2 given up by nodes 1 to 4, and completed by node 5, which stops. It
// calls then when the epoch is proposed.
func epochOfOneLiar(t *testing.T, c *scenarios.Cluster, then ...func()) *protocol.Certificate {
	t.Helper()
	c.Withhold(5, 5, 1, 2, 3, 4)
	if _, err := c.Node(1).Rotate("default"); err != nil {
		t.Fatal(err)
	}
	for _, f := range then {
		f()
	}
	c.Stuck(t, 1, 2, 3, 4)
	for i := 1; i <= 4; i++ {
		if _, err := c.Node(i).Abort("default"); err != nil {
			t.Fatal(err)
		}
	}
	cert := c.CertificateAt(t, 5, "default")
	if cert.Epoch != 2 {
		t.Fatalf("node 5 has epoch %d", cert.Epoch)
	}
	c.Stop(5)
	return cert
}

// The same where a node is restored from a backup of before, or while, epoch 2 was made. It knows
// nothing of how that ended, and holds all keys that anybody else holds.
func TestRestoredEpochOfOneLiar(t *testing.T) {
	t.Parallel()
	for _, during := range []bool{false, true} {
		t.Run(fmt.Sprint("during ", during), func(t *testing.T) {
			scenarios.Suites(t, func(t *testing.T, opts ...taetest.Option) {
				c := scenarios.NewCluster(t, 5, 2, opts...)
				object := scenarios.MustSeal(t, c.Client("app").Keyset("default"))
				backup := c.StoppedCopy(2)
				if during {
					c.Network.Partition([]int{1, 2}, []int{3, 4, 5})
				}
				cert := epochOfOneLiar(t, c, func() {
					if during {
						time.Sleep(time.Minute)
						backup = c.Disk(2).Copy()
						c.Network.Heal()
					}
				})
				c.Destroy(t, 2, 1, 2, 3, 4)
				c.Swap(2, backup)
				time.Sleep(time.Minute)
				c.Present(t, 5, cert, 2)
				time.Sleep(10 * time.Minute)
				for i := 1; i <= 4; i++ { // node 2 may get epoch 2 too, from the seed in its backup
					if c.Serving(i) == 0 {
						t.Errorf("node %d does not serve: %+v", i, c.Node(i).List())
					}
				}
				if !c.Opens(t, object) {
					t.Error("the object does not open")
				}
			})
		})
	}
}

// Two nodes, fewer than t or one of them expelled, make up a later epoch of a keyset. No client
// may encrypt under their keys, nor take their certificate of an older epoch in a rotation.
func TestGameMadeUpEpoch(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	for what, g := range map[string]madeUpGame{
		"t is above the minimum":       {n: 3, t: 3},
		"t was raised":                 {n: 5, t: 2, newT: 3, members: []int{1, 2, 3, 4, 5}},
		"one was left out":             {n: 5, t: 2, newT: 2, members: []int{1, 2, 3, 4}},
		"control: nobody was left out": {n: 5, t: 2, newT: 2, members: []int{1, 2, 3, 4, 5}, control: true},
	} {
		t.Run(what, func(t *testing.T) { synctest.Test(t, g.play) })
	}
}

// In a madeUpGame the last two of n nodes forge an epoch, after an optional reshare.
type madeUpGame struct {
	n, t    int
	newT    int
	members []int
	control bool // the two are a quorum, so the running client must accept their epoch
}

func (g madeUpGame) play(t *testing.T) {
	c := scenarios.NewCluster(t, g.n, g.t, taetest.WithTAE3())
	running := c.Client("app").Keyset("default")
	scenarios.MustSeal(t, running)
	if g.members != nil {
		c.Reshare("default", g.newT, g.members...)
	}
	scenarios.MustSeal(t, running)
	fake, servers := madeUp(t, c, c.CertificateAt(t, 1, "default"), g.n-1, g.n)
	app := protocol.Caller{Key: [32]byte(c.Config.Clients["app"])}
	var shown atomic.Int64
	for i, server := range servers {
		c.Network.Lie(i, func(req, honest []byte) []byte {
			if op := protocol.RequestOp(req); op >= protocol.OpMember || op == protocol.OpStatus {
				return honest
			}
			resp := server.Handle(app, req)
			if bytes.Contains(resp, fake.Append(nil)) {
				shown.Add(1)
			}
			return resp
		})
	}
	for i := 1; i <= g.n-2; i++ {
		c.Network.Slow(i, 300*time.Millisecond) // so that clients turn to the forgers
	}
	encrypt := func(k *client.Keyset) (genuine, forged int, failure error) {
		before := shown.Load()
		for range testtier.Pick(t, 5, 50) {
			object, err := k.Encrypt(t.Context(), []byte("m"), nil)
			if err != nil {
				failure = err
				continue
			}
			switch h, _, err := protocol.ParseHeader(object); {
			case err != nil:
				t.Fatal(err)
			case h.Epoch == fake.Epoch:
				forged++
			default:
				genuine++
			}
		}
		if shown.Load() == before {
			t.Error("the client never saw the forged certificate")
		}
		return genuine, forged, failure
	}

	genuine, forged, err := encrypt(running)
	if g.control {
		if forged == 0 {
			t.Errorf("the forged epoch is rejected although a quorum signed it: %v", err)
		}
		return
	}
	honestQuorum := g.n-2 >= max(g.t, g.newT)
	if forged > 0 || (genuine > 0) != honestQuorum {
		t.Errorf("running client: %d genuine and %d forged encryptions: %v", genuine, forged, err)
	}
	// A new client trusts no keyset of only some nodes with so low a threshold, and says so.
	untrusted := g.members != nil && len(g.members) < g.n
	genuine, forged, err = encrypt(c.Client("app").Keyset("default"))
	if forged > 0 || (genuine > 0) != (honestQuorum && !untrusted) || untrusted && !strings.Contains(err.Error(), "min_threshold") {
		t.Errorf("new client: %d genuine and %d forged encryptions: %v", genuine, forged, err)
	}
}

// madeUp returns the certificate of an epoch that two nodes have made up among themselves, and
// what they answer under it.
func madeUp(t *testing.T, c *scenarios.Cluster, base *protocol.Certificate, nodes ...int) (*protocol.Certificate, map[int]*protocol.Server) {
	t.Helper()
	terms := base.Terms
	terms.Version++
	terms.Epoch++
	terms.Attempt = 1
	terms.N, terms.T, terms.Members = len(nodes), 2, nil
	var keys []ed25519.PrivateKey
	for _, i := range nodes {
		terms.Members = append(terms.Members, c.Config.Members[i-1].Key)
		keys = append(keys, c.Nodes[i].Key)
	}
	cert := &protocol.Certificate{Terms: terms}
	g := bls.KeyGroup{}
	var f []*ristretto255.Scalar
	var z []*bls.Scalar
	for k := range 2 {
		var b [64]byte
		b[0], b[1] = byte(k+7), 9
		f = append(f, ristretto255.NewScalar().FromUniformBytes(b[:]))
		z = append(z, g.Scalar().SetInt64(int64(1000+k)).(*bls.Scalar))
		cert.KeyPoly = append(cert.KeyPoly, [dprf.ElementSize]byte(ristretto255.NewElement().ScalarBaseMult(f[k]).Encode(nil)))
		p, _ := g.Point().Mul(z[k], nil).MarshalBinary()
		cert.SigPoly = append(cert.SigPoly, [bls.PublicKeySize]byte(p))
	}
	for _, k := range keys {
		cert.Signatures = append(cert.Signatures, cert.Sign(k))
	}
	if err := cert.Prepare(); err != nil {
		t.Fatal(err)
	}
	servers := map[int]*protocol.Server{}
	for at, i := range nodes {
		s := ristretto255.NewScalar().Add(f[0], ristretto255.NewScalar())
		zs := z[0].Clone()
		for range at + 1 {
			s.Add(s, f[1])
			zs.Add(zs, z[1])
		}
		share, err := dprf.NewDDHShare(cert.Params(), at+1, secret.New(s.Encode(nil)))
		if err != nil {
			t.Fatal(err)
		}
		zb, _ := zs.MarshalBinary()
		key, err := bls.NewKeyShare(secret.New(zb))
		if err != nil {
			t.Fatal(err)
		}
		e := &protocol.Epoch{Certificate: cert, Encoded: cert.Append(nil), State: protocol.EpochActive, Node: at + 1,
			TAE3: &protocol.TAE3Epoch{Share: share, SigKey: key, NodeKey: c.Nodes[i].Key}}
		servers[i] = protocol.NewServer(at+1, func(protocol.Caller, string, protocol.Op, int) *protocol.Refusal { return nil },
			map[protocol.KeysetID]*protocol.ServedKeyset{cert.Keyset: {Active: e, Epochs: map[uint16]*protocol.Epoch{cert.Epoch: e}}})
	}
	return cert, servers
}
