//go:build system

package membership

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/clusterstate"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
	"github.com/tae/tae/sig"
	"github.com/tae/tae/taetest"
)

// reshareCluster has a keyset of nodes 1 to 3 of four, any two of which are needed. The
// reshare under test puts node 4 in the place of node 3.
func reshareCluster(t *testing.T, seed uint64) *scenarios.Cluster {
	c := scenarios.NewCluster(t, 4, 2, taetest.WithTAE3(), taetest.WithMembers(1, 2, 3), taetest.WithMinThreshold(2), taetest.WithSeed(seed))
	c.Network.SetFaults(netsim.Faults{Latency: time.Millisecond, Jitter: 3 * time.Millisecond})
	return c
}

// A node that stays, leaves or joins stops at any storage step of a reshare. Objects stay
// readable while it is down, and when it is back all nodes serve one generation.
func TestReshareCrashAtEveryStorageStep(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	for role, who := range map[string]int{"stays": 2, "leaves": 3, "comes": 4} {
		t.Run(role, func(t *testing.T) {
			steps := 0
			synctest.Test(t, func(t *testing.T) {
				c := reshareCluster(t, 0)
				before := c.Disk(who).Steps()
				c.Reshare("default", 2, 1, 2, 4)
				time.Sleep(scenarios.ShowEvery)
				steps = c.Disk(who).Steps() - before
			})
			if steps < 8 {
				t.Fatalf("only %d storage steps", steps)
			}
			stride := scenarios.StrideOf(t, 23, 2)
			outcomes := map[string]int{}
			for step := 1; step <= steps; step += stride {
				synctest.Test(t, func(t *testing.T) { outcomes[crashReshare(t, who, step)]++ })
			}
			t.Logf("%d storage steps, after the crash: %v", steps, outcomes)
		})
	}
}

// crashReshare crashes a node at a step of the reshare and says with what it came back.
func crashReshare(t *testing.T, who, step int) (outcome string) {
	c := reshareCluster(t, uint64(step))
	k := c.Client("app").Keyset("default")
	object := scenarios.MustSeal(t, k)
	c.Disk(who).CrashAfter(step)
	if _, err := c.Node(1).Reshare("default", node.NewSharing{Members: clusterstate.Names([]int{1, 2, 4}), Threshold: 2, LeaversGone: true}); err != nil {
		t.Fatal(err)
	}
	accept := func() {
		for _, i := range []int{2, 4} {
			_, _ = c.AcceptAny(i, "default", true) // no proposal there, or accepted before
		}
	}
	for range 200 {
		accept()
		if time.Sleep(50 * time.Millisecond); c.Disk(who).Crashed() {
			break
		}
	}
	outcome = "not reached"
	if c.Disk(who).CancelCrash() {
		c.Stop(who)
		time.Sleep(5 * time.Second)
		scenarios.MustOpen(t, k, object, fmt.Sprintf("step %d, node %d down", step, who))
		c.ReplaceDisk(who, c.Disk(who).Restart(uint64(step)))
		if err := c.TryStart(who); err != nil {
			t.Fatalf("step %d: %v", step, err)
		}
		outcome = "nothing"
		for _, k := range c.Node(who).List() {
			if strings.HasPrefix(k.State, "damaged") {
				t.Fatalf("step %d: %s", step, k.State)
			}
			if k.Serving || outcome == "nothing" {
				outcome = fmt.Sprintf("generation %d %.6s", k.Generation, k.State)
			}
		}
		for range 20 {
			accept()
			time.Sleep(time.Second)
		}
	}
	for _, i := range []int{1, 2, 4} {
		if err := c.AwaitGeneration(i, "default", 2, time.Minute); err != nil {
			t.Fatalf("step %d: %v", step, err)
		}
	}
	time.Sleep(scenarios.ShowEvery)
	for i := 1; i <= 4; i++ {
		if list := c.Node(i).List(); len(list) != 1 || list[0].Serving != (i != 3) || list[0].Generation != 2 || scenarios.Files(t, c, i) != 1 {
			t.Errorf("step %d: node %d: %+v, %d files", step, i, list, scenarios.Files(t, c, i))
		}
	}
	scenarios.MustOpen(t, k, object, "after all")
	return outcome
}

// A member comes back with its disk from before a refresh. Its old share is useless
// together with a new one.
func TestOldAndNewShares(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 3, 2, taetest.WithTAE3())
		k := c.Client("app").Keyset("default")
		object := scenarios.MustSeal(t, k)
		c.Stop(3)
		backup := c.Disk(3).Restart(1)
		c.Start(3)
		c.Reshare("default", 2, 1, 2, 3)
		c.Stop(3)
		c.ReplaceDisk(3, backup)
		c.Start(3)
		scenarios.MustOpen(t, k, object, "two new shares and an old one")
		c.Stop(2)
		time.Sleep(scenarios.ShowEvery)
		for range 10 {
			if _, err := k.Decrypt(t.Context(), object, nil); err == nil {
				t.Fatal("an old and a new share decrypt")
			}
			if _, err := c.Client("app").Keyset("default").Encrypt(t.Context(), nil, nil); err == nil {
				t.Fatal("an old and a new share encrypt")
			}
		}
	})
}

// A dealer that lies is named, the reshare ends, and the old generation serves on.
func TestReshareLyingDealer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 3, 2, taetest.WithTAE3())
		k := c.Client("app").Keyset("default")
		object := scenarios.MustSeal(t, k)
		// Node 3 answers only, so that all that it says goes through the lie.
		c.Stop(3)
		sealer, err := store.OpenSealer(c.Disk(3), secret.Copy(clusterstate.Passphrase))
		if err != nil {
			t.Fatal(err)
		}
		liar, err := node.New(node.Config{Cluster: c.Config, Policy: c.Policy(), Self: 3, Key: c.Nodes[3].Key, Sealer: sealer, AutoAccept: true})
		if err != nil {
			t.Fatal(err)
		}
		c.Network.AddNode(3, c.Config.Members[2].Key, func(ctx context.Context, from netsim.Caller, req []byte) []byte {
			answer := liar.Handle(ctx, protocol.Caller{Key: from.Key, Node: from.Node}, req)
			if from.Node == 0 {
				return answer
			}
			return otherDeals(c, 3, answer)
		})
		if _, err := c.Node(1).Reshare("default", scenarios.Sharing(2, 1, 2, 3)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		for i := 1; i <= 2; i++ {
			list := c.Node(i).List()
			if len(list) != 2 || !list[0].Serving || list[0].Generation != 1 || !strings.Contains(list[1].State, "n3 sent a payload in the deals phase that commits to a polynomial of the wrong degree") {
				t.Errorf("node %d: %+v", i, list)
			}
		}
		scenarios.MustOpen(t, k, object, "after the lie")
		scenarios.MustSeal(t, k)
	})
}

// otherDeals replaces the deals in a node's answer by deals of another threshold, signed
// as the node would.
func otherDeals(c *scenarios.Cluster, i int, answer []byte) []byte {
	s := cryptobyte.String(answer)
	var count uint16
	var size uint32
	if !s.Skip(2+16+2+2+1) || !s.ReadUint16(&count) || !s.Skip(32*int(count)) || !s.ReadUint32(&size) || !s.Skip(int(size)) {
		return answer
	}
	head := len(answer) - len(s)
	list, ok := keygen.ReadStatements(&s)
	if !ok || !s.Empty() {
		return answer
	}
	for _, st := range list {
		if st.Kind == keygen.Deals && st.Sender == i {
			st.Payload[2+32+1+32*c.N]++ // the threshold, behind the header and what was seen
			st.Signature = sig.Sign(c.Nodes[i].Key, "tae/v1/keygen/statement", st.Digest())
		}
	}
	return keygen.AppendStatements(answer[:head:head], list)
}

// Two lying nodes of five make up certificates with the keyset's own id and public keys.
// Nobody follows them, whether or not they know the keyset.
func TestMadeUpCertificate(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 5, 3, taetest.WithTAE3())
		k := c.Client("app").Keyset("default")
		object := scenarios.MustSeal(t, k)
		certs, err := protocol.ParseKeysetsAnswer(c.Node(1).Handle(t.Context(), protocol.Caller{Key: c.Client("app").PublicKey()}, protocol.KeysetsRequest("default", 0)))
		if err != nil {
			t.Fatal(err)
		}
		made := *certs[0]
		made.N, made.T, made.Version, made.Generation, made.Attempt = 2, 2, 9, 9, 9
		made.Members, made.KeyPoly, made.SigPoly, made.Signatures = made.Members[:2], made.KeyPoly[:2], made.SigPoly[:2], nil
		for i := 1; i <= 2; i++ {
			made.Signatures = append(made.Signatures, made.Sign(c.Nodes[i].Key))
		}
		refusal := &protocol.Refusal{Code: protocol.CodeGeneration, Certificate: made.Append(nil)}
		for i := 1; i <= 2; i++ {
			c.Network.Lie(i, func(req, _ []byte) []byte {
				if protocol.RequestOp(req) == protocol.OpEncrypt || protocol.RequestOp(req) == protocol.OpDecrypt {
					return refusal.Append(nil)
				}
				cert := made.Append(nil)
				answer := cryptobyte.NewBuilder([]byte{1, 0, 0, 1})
				answer.AddUint32(uint32(len(cert)))
				answer.AddBytes(cert)
				return answer.BytesOrPanic()
			})
		}
		for range 5 {
			scenarios.MustOpen(t, k, object, "a client that knows the keyset")
			scenarios.MustOpen(t, c.Client("app").Keyset("default"), object, "a client that does not")
		}
		// Nor does a node erase its share for it.
		e := cryptobyte.NewBuilder([]byte{1, byte(protocol.OpMember)})
		e.AddBytes(made.Keyset[:])
		e.AddUint16(made.Epoch)
		e.AddUint16(made.Attempt)
		e.AddUint8(uint8(keygen.Complete))
		e.AddUint16(0)
		e.AddUint32(uint32(len(made.Append(nil))))
		e.AddBytes(made.Append(nil))
		e.AddUint16(0)
		c.Node(4).Handle(t.Context(), protocol.Caller{Key: [32]byte(c.Config.Members[0].Key), Node: 1}, e.BytesOrPanic())
		if list := c.Node(4).List(); len(list) != 1 || !list[0].Serving || list[0].Generation != 1 {
			t.Errorf("node 4: %+v", list)
		}
	})
}

// Clients that are at work while the shares change again and again see no error.
func TestReshareUnderLoad(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 4, 2, taetest.WithTAE3(), taetest.WithMembers(1, 2, 3), taetest.WithMinThreshold(2))
		c.Network.SetFaults(netsim.Faults{Latency: 2 * time.Millisecond, Jitter: 5 * time.Millisecond})
		var group sync.WaitGroup
		var done atomic.Bool
		var count atomic.Int64
		for range 3 {
			k := c.Client("app").Keyset("default")
			group.Go(func() {
				for !done.Load() {
					object, err := k.Encrypt(t.Context(), []byte("m"), nil)
					if err != nil {
						t.Error("encrypt:", err)
						return
					}
					if got, err := k.Decrypt(t.Context(), object, nil); err != nil || string(got) != "m" {
						t.Error("decrypt:", err)
						return
					}
					count.Add(1)
					time.Sleep(20 * time.Millisecond)
				}
			})
		}
		for _, members := range [][]int{{1, 2, 3}, {1, 2, 4}, {4, 1, 3}, {1, 2, 3, 4}} {
			c.Reshare("default", 2, members...)
			time.Sleep(100 * time.Millisecond)
		}
		done.Store(true)
		group.Wait()
		t.Logf("%d encryptions and decryptions", count.Load())
	})
}

// Operators order the same refresh at the same moment, and get one. If they order
// different members, they get none, keep the old shares, and can try again.
func TestConcurrentReshares(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 4, 2, taetest.WithTAE3())
		k := c.Client("app").Keyset("default")
		object := scenarios.MustSeal(t, k)
		for i := 1; i <= 2; i++ {
			if _, err := c.Node(i).Reshare("default", node.NewSharing{}); err != nil {
				t.Fatal(err)
			}
		}
		for i := 1; i <= 4; i++ {
			if err := c.AwaitGeneration(i, "default", 2, time.Minute); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := c.Node(1).Reshare("default", scenarios.Sharing(2, 1, 2, 3)); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Node(2).Reshare("default", scenarios.Sharing(3, 1, 2, 3, 4)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		for i := 3; i <= 4; i++ {
			_, _ = c.Node(i).Abort("default")
		}
		time.Sleep(time.Minute)
		for i := 1; i <= 4; i++ {
			serving := 0
			for _, k := range c.Node(i).List() {
				if k.Serving {
					serving++
				}
			}
			if list := c.Node(i).List(); serving != 1 || list[0].Generation != 2 {
				t.Errorf("node %d: %+v", i, list)
			}
		}
		scenarios.MustOpen(t, k, object, "after all")
	})
}

// A node whose disk is full during a reshare says so, loses nothing, and goes on.
func TestFullDiskDuringReshare(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	errFull := errors.New("no space left on device")
	stride := scenarios.StrideOf(t, 15, 2)
	for step := 1; step <= 32; step += stride {
		synctest.Test(t, func(t *testing.T) {
			c := scenarios.NewCluster(t, 3, 2, taetest.WithTAE3())
			k := c.Client("app").Keyset("default")
			object := scenarios.MustSeal(t, k)
			c.Disk(2).FailAfter(step, errFull)
			c.Reshare("default", 2, 1, 2, 3)
			scenarios.MustOpen(t, k, object, "after the refresh")
			c.Stop(2)
			c.Start(2)
			if list := c.Node(2).List(); len(list) != 1 || !list[0].Serving || strings.Contains(list[0].State, "damaged") || scenarios.Files(t, c, 2) != 1 {
				t.Errorf("step %d: %+v, %d files", step, list, scenarios.Files(t, c, 2))
			}
		})
	}
}

// The last step of a write fails: the file has the new content, but that need not survive
// a crash. If the node read the file, took it for stored, signed the certificate and
// crashed, its share would be lost and the certificate complete.
func TestReshareUnsyncedShare(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("plays every step of a reshare many times")
	}
	lost := 0
	for step := 1; step <= 54; step += scenarios.StrideOf(t, 18, 2) {
		synctest.Test(t, func(t *testing.T) {
			c := scenarios.NewCluster(t, 3, 2, taetest.WithTAE3())
			c.Disk(2).FailAfter(step, syscall.EIO)
			c.Disk(2).CrashAfter(step + 1)
			if _, err := c.Node(1).Reshare("default", node.NewSharing{}); err != nil {
				t.Fatal(err)
			}
			done := 0
			for _, i := range []int{1, 3} {
				if c.AwaitGeneration(i, "default", 2, 20*time.Second) == nil {
					done++
				}
			}
			if done == 0 || !c.Disk(2).Crashed() {
				return
			}
			c.Stop(2)
			for seed := uint64(1); seed <= 6; seed++ {
				left := c.Disk(2).Restart(seed)
				saved := c.Disk(2)
				c.ReplaceDisk(2, left)
				c.Network.Partition([]int{2}, []int{1, 3})
				if err := c.TryStart(2); err != nil {
					t.Fatal(err)
				}
				states := ""
				ok := false
				for _, k := range c.Node(2).List() {
					states += fmt.Sprintf("%d: %s; ", k.Attempt, k.State)
					ok = ok || k.Attempt == 2 && (k.Serving || strings.HasPrefix(k.State, "starting") || k.State == "waiting for signatures")
				}
				if !ok {
					lost++
					t.Logf("step %d seed %d: generation 2 is complete; node 2 has %s", step, seed, states)
				}
				c.Stop(2)
				c.Network.Heal()
				c.ReplaceDisk(2, saved)
			}
		})
	}
	if lost > 0 {
		t.Errorf("%d times a node has signed a certificate without the share on its disk", lost)
	}
}
