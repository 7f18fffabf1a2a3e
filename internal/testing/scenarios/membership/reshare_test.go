//go:build system

package membership

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// auto_accept accepts a refresh. It changes every share; objects and open clients do not
// notice.
func TestRefresh(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 3, 2, taetest.WithTAE3())
		open := c.Client("app").Keyset("default")
		object := scenarios.MustSeal(t, open)
		before, err := c.Disk(2).List("keysets")
		if err != nil {
			t.Fatal(err)
		}
		for generation := uint32(2); generation <= 3; generation++ {
			c.Reshare("default", 2, 1, 2, 3)
			scenarios.MustOpen(t, open, object, fmt.Sprint("generation ", generation))
			scenarios.MustOpen(t, open, scenarios.MustSeal(t, open), "a new object")
		}
		after, err := c.Disk(2).List("keysets")
		if err != nil || len(after) != 1 || after[0] == before[0] {
			t.Errorf("files before %v, after %v, %v: old shares must be gone", before, after, err)
		}
		for i := 1; i <= 3; i++ {
			c.Stop(i)
			c.Start(i)
			if list := c.Node(i).List(); len(list) != 1 || !list[0].Serving || list[0].Generation != 3 {
				t.Errorf("node %d after a restart: %+v", i, list)
			}
		}
		scenarios.CheckQuorums(t, c)
	})
}

// Three members become five, and then four others. Objects decrypt after every step, also
// for clients that know only the first certificate. Members that have left hold no
// shares.
func TestReshare(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 5, 2, taetest.WithTAE3(), taetest.WithMembers(4, 2, 1), taetest.WithMinThreshold(2)) // not in the cluster's order
		k := c.Client("app").Keyset("default")
		sleeper := c.Client("app").Keyset("default")
		object := scenarios.MustSeal(t, k)
		scenarios.MustOpen(t, sleeper, object, "before")
		if list := c.Node(3).List(); len(list) != 0 {
			t.Errorf("a node that is no member knows %+v", list)
		}
		c.Reshare("default", 3, 1, 2, 3, 4, 5)
		scenarios.MustOpen(t, k, object, "(5,3)")
		second := scenarios.MustSeal(t, k)
		c.Stop(1)
		c.Stop(4)
		scenarios.MustOpen(t, k, object, "(5,3) with two nodes down")
		c.Stop(5)
		if _, err := k.Decrypt(t.Context(), object, nil); !errors.Is(err, client.ErrQuorum) {
			t.Errorf("two nodes of (5,3), two old ones among them: %v", err)
		}
		for _, i := range []int{1, 4, 5} {
			c.Start(i)
		}
		c.Reshare("default", 2, 5, 4, 3, 2)
		time.Sleep(time.Second)
		if list := c.Node(1).List(); len(list) != 1 || list[0].Serving || !strings.HasPrefix(list[0].State, "left") || scenarios.Files(t, c, 1) != 1 {
			t.Errorf("the node that left: %+v, %d files", list, scenarios.Files(t, c, 1))
		}
		for i := 2; i <= 5; i++ {
			if scenarios.Files(t, c, i) != 1 {
				t.Errorf("node %d holds %d files", i, scenarios.Files(t, c, i))
			}
		}
		for _, o := range [][]byte{object, second, scenarios.MustSeal(t, k)} {
			scenarios.MustOpen(t, k, o, "(4,2)")
			scenarios.MustOpen(t, sleeper, o, "(4,2), a client that slept")
			scenarios.MustOpen(t, c.Client("app").Keyset("default"), o, "(4,2), a new client")
		}
		c.Stop(1)
		c.Start(1)
		if list := c.Node(1).List(); len(list) != 1 || list[0].Serving {
			t.Errorf("the node that left, after a restart: %+v", list)
		}
		c.Stop(2)
		c.Stop(3)
		scenarios.MustOpen(t, k, object, "(4,2) with two nodes down")
		c.Stop(4)
		if _, err := k.Decrypt(t.Context(), object, nil); err == nil {
			t.Error("one member and one that left decrypt")
		}
	})
}

// The others share the keys again without a member that is down. When it comes back, it
// learns of that, erases its share and refuses requests. It can become a member again,
// also twice.
func TestReshareWithoutDeadMember(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 3, 2, taetest.WithTAE3())
		k := c.Client("app").Keyset("default")
		object := scenarios.MustSeal(t, k)
		c.Stop(3)
		c.Reshare("default", 2, 1, 2)
		c.Reshare("default", 2, 2, 1)
		scenarios.MustOpen(t, k, object, "without node 3")
		c.Start(3)
		time.Sleep(scenarios.ShowEvery)
		if list := c.Node(3).List(); len(list) != 1 || list[0].Serving || list[0].Generation != 3 {
			t.Errorf("node 3: %+v", list)
		}
		scenarios.MustOpen(t, c.Client("app").Keyset("default"), object, "a new client")
		c.Reshare("default", 2, 1, 2, 3)
		scenarios.CheckQuorums(t, c)
		scenarios.MustOpen(t, k, object, "with node 3 again")
	})
}

// auto_accept accepts a refresh, and the next one an hour later.
func TestAutomaticRefresh(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 3, 2, taetest.WithTAE3())
		begun := time.Now()
		for generation := uint32(2); generation <= 3; generation++ {
			if _, err := c.Node(3).Reshare("default", node.NewSharing{}); err != nil {
				t.Fatal(err)
			}
			if generation == 3 {
				time.Sleep(58 * time.Minute)
			}
			for i := 1; i <= 3; i++ {
				if err := c.AwaitGeneration(i, "default", generation, 2*time.Hour); err != nil {
					t.Fatal(err)
				}
			}
			if took := time.Since(begun); (took > 59*time.Minute) != (generation == 3) {
				t.Errorf("generation %d is there after %v", generation, took)
			}
		}
		scenarios.CheckQuorums(t, c)
	})
}

// What cannot be reshared is refused, and says why.
func TestReshareRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 5, 3, taetest.WithTAE3())
		for what, to := range map[string][]int{"only two stay": {1, 2}, "a threshold of 3 with 3 members, one old twice": {1, 2, 2}} {
			if _, err := c.ProposeReshare("default", 2, to...); err == nil {
				t.Errorf("%s: accepted", what)
			}
		}
		if _, err := c.ProposeReshare("default", 5, 1, 2, 3, 4); err == nil {
			t.Error("a threshold above n is accepted")
		}
		one := scenarios.NewCluster(t, 3, 2)
		if _, err := one.ProposeReshare("default", 2, 1, 2, 3); err == nil || !strings.Contains(err.Error(), "tae3") {
			t.Errorf("a tae1 keyset: %v", err)
		}
		// A change of members waits for every operator, whatever auto_accept says.
		if _, err := c.Node(1).Reshare("default", scenarios.Sharing(3, 1, 2, 3, 4)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if list := c.Node(2).List(); len(list) != 2 || list[1].State != "proposed" {
			t.Errorf("node 2: %+v", list)
		}
	})
}

// A reshare that is given up leaves the old generation, and the next one succeeds.
func TestReshareAbort(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 4, 2, taetest.WithTAE3())
		k := c.Client("app").Keyset("default")
		object := scenarios.MustSeal(t, k)
		if _, err := c.Node(1).Reshare("default", scenarios.Sharing(2, 1, 2, 3)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if _, err := c.Node(2).Reshare("default", scenarios.Sharing(3, 1, 2, 3, 4)); err == nil {
			t.Error("a second reshare beside the first is accepted")
		}
		if !c.Accept(2, "default", 2) {
			t.Fatal("node 2 does not accept")
		}
		for i := 2; i <= 3; i++ { // node 2 gives up, node 3 refuses
			if _, err := c.Node(i).Abort("default"); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Second)
		if list := c.Node(3).List(); len(list) != 1 || !list[0].Serving {
			t.Errorf("node 3: %+v", list)
		}
		for i := 1; i <= 2; i++ {
			if list := c.Node(i).List(); len(list) != 2 || !list[0].Serving || list[1].State != "given up" {
				t.Errorf("node %d: %+v", i, list)
			}
		}
		scenarios.CheckQuorums(t, c)
		scenarios.MustOpen(t, k, object, "after the abort")
		if _, err := c.Node(2).Retry("default"); err != nil {
			t.Fatal(err)
		}
		for _, i := range []int{1, 3} {
			for !c.Accept(i, "default", 3) {
				time.Sleep(time.Second)
			}
		}
		for i := 1; i <= 3; i++ {
			if err := c.AwaitGeneration(i, "default", 2, time.Minute); err != nil {
				t.Fatal(err)
			}
		}
		scenarios.MustOpen(t, k, object, "after the retry")
	})
}

// If the shares change while a stream is read, it is encrypted again if its input can be
// read again. Otherwise the error says what happened.
func TestStreamAcrossRefresh(t *testing.T) {
	t.Parallel()
	c := scenarios.NewCluster(t, 3, 2, taetest.WithTAE3())
	k := c.Client("app").Keyset("default")
	data := bytes.Repeat([]byte("0123456789abcdef"), 10_000)
	f, err := os.Create(filepath.Join(t.TempDir(), "object"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	scenarios.MustSeal(t, k) // the client knows the certificate
	generation := 0
	slow := &refreshingReader{data: bytes.NewReader(data), refresh: func() { c.Reshare("default", 2, 1, 2, 3); generation++ }}
	if err := k.EncryptFile(t.Context(), f, struct{ onlyReader }{onlyReader{slow}}, nil); !errors.Is(err, client.ErrEpoch) || !strings.Contains(err.Error(), "read again") {
		t.Errorf("input that cannot be read again: %v", err)
	}
	if _, err := f.Seek(0, 0); err != nil {
		t.Fatal(err)
	}
	slow = &refreshingReader{data: bytes.NewReader(data), refresh: slow.refresh}
	if err := k.EncryptFile(t.Context(), f, slow, nil); err != nil || generation != 2 {
		t.Fatal(generation, err)
	}
	object, err := os.ReadFile(f.Name())
	if err != nil {
		t.Fatal(err)
	}
	r, err := k.DecryptReader(t.Context(), bytes.NewReader(object), nil)
	if err != nil {
		t.Fatal(err)
	}
	var got bytes.Buffer
	if _, err := got.ReadFrom(r); err != nil || !bytes.Equal(got.Bytes(), data) {
		t.Error("the object does not hold the data:", err)
	}
}

// refreshingReader refreshes the keyset at its first end.
type refreshingReader struct {
	data    *bytes.Reader
	refresh func()
	done    bool
}

func (r *refreshingReader) Read(p []byte) (int, error) {
	n, err := r.data.Read(p)
	if err != nil && !r.done {
		r.done = true
		r.refresh()
	}
	return n, err
}

func (r *refreshingReader) Seek(offset int64, whence int) (int64, error) {
	return r.data.Seek(offset, whence)
}

type onlyReader struct{ r *refreshingReader }

func (r onlyReader) Read(p []byte) (int, error) { return r.r.Read(p) }

// A client knows a generation of which fewer than t members are left. It follows if it
// would also accept the newest certificate as a new client. Otherwise the error says what
// is wrong.
func TestClientThatSleptTooLong(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 5, 2, taetest.WithTAE3(), taetest.WithMembers(1, 2, 3), taetest.WithMinThreshold(2))
		k := c.Client("app").Keyset("default")
		object := scenarios.MustSeal(t, k)
		c.Reshare("default", 2, 2, 3, 4)
		c.Reshare("default", 2, 3, 4, 5)
		scenarios.MustOpen(t, k, object, "a threshold that it believes")

		c = scenarios.NewCluster(t, 6, 4, taetest.WithTAE3(), taetest.WithMembers(1, 2, 3, 4))
		k = c.Client("app").Keyset("default")
		scenarios.MustSeal(t, k)
		c.Reshare("default", 2, 1, 2, 3, 4)
		c.Reshare("default", 2, 1, 2, 3, 5)
		if _, err := k.Encrypt(t.Context(), nil, nil); !errors.Is(err, client.ErrEpoch) && !errors.Is(err, client.ErrQuorum) || !strings.Contains(fmt.Sprint(err), "cannot be followed") {
			t.Errorf("a client that slept too long: %v", err)
		}
		if _, err := c.Client("app").Keyset("default").Encrypt(t.Context(), nil, nil); err == nil || !strings.Contains(err.Error(), "takes no such keyset") {
			t.Errorf("a new client: %v", err)
		}
	})
}

// A client that knew a higher threshold moves objects while as many nodes answer as are needed
// now.
func TestRewrapAfterLowerThreshold(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 4, 3, taetest.WithTAE3(), taetest.WithMinThreshold(2))
		k := c.Client("app").Keyset("default")
		object := scenarios.MustSeal(t, k)
		c.Reshare("default", 2, 1, 2, 3, 4)
		c.Stop(3)
		c.Stop(4)
		if r, err := k.Rewrap(t.Context(), [][]byte{object}); err != nil || r[0].Err != nil {
			t.Error(r, err)
		}
	})
}

// A client shows a node a certificate that nobody has signed. The node must not tell its
// operator that the keyset cannot be served, which would suggest another reshare.
func TestReshareUnsignedAdvice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.WarnLevel)
		c := scenarios.NewCluster(t, 3, 2, taetest.WithTAE3(), scenarios.WithZap(zap.New(core)))
		made := *c.CertificateAt(t, 1, "default")
		made.Version, made.Generation, made.Attempt = 9, 9, 9
		c.Node(1).Handle(t.Context(), protocol.Caller{Key: [32]byte(c.Config.Clients["app"])}, protocol.ShowRequest(&made))
		for _, l := range logs.All() {
			if strings.Contains(l.Message, "cannot be served") {
				t.Errorf("%s: %v", l.Message, l.ContextMap()["error"])
			}
		}
	})
}

// A future member has certified a reshare that the others gave up for another one. Nobody
// tells it, so it would keep its share for ever.
func TestReshareForgottenNewcomer(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 4, 2, taetest.WithTAE3(), taetest.WithMembers(1, 2, 3), taetest.WithMinThreshold(2))
		strip(c, 3, 3, 1, 2, 4)
		if _, err := c.ProposeReshare("default", 2, 1, 2, 3, 4); err != nil {
			t.Fatal(err)
		}
		c.Stuck(t, 1, 2, 4)
		c.Stop(3)
		if _, err := c.Node(1).Abort("default"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		c.Reshare("default", 2, 1, 2)
		time.Sleep(5 * time.Minute)
		c.Present(t, 1, c.CertificateAt(t, 1, "default"), 4)
		list := c.Node(4).List()
		if len(list) != 1 || !strings.HasPrefix(list[0].State, "left") {
			dump(t, c, 4)
			t.Error("node 4 holds a share of a sharing that is over")
		}
	})
}

// A member alone completes epoch 2, which the others have certified and given up. They
// must not share the keys of epoch 1 again: a client that was shown epoch 2 could not
// follow the new generation, and the nodes of that generation could not follow epoch 2.
// They make epoch 3 first.
func TestReshareBesideLaterEpoch(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	for _, all := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c := scenarios.NewCluster(t, 5, 3, taetest.WithTAE3())
			k := c.Client("app").Keyset("default")
			old := scenarios.MustSeal(t, k)
			c.Stop(5)
			before := c.Disk(5).Restart(1)
			c.Start(5)
			c.Withhold(5, 5, 1, 2, 3, 4)
			if _, err := c.Node(1).Rotate("default"); err != nil {
				t.Fatal(err)
			}
			c.Stuck(t, 1, 2, 3, 4)
			second := c.CertificateAt(t, 5, "default")
			for i := 1; i <= 4; i++ {
				if _, err := c.Node(i).Abort("default"); err != nil {
					t.Fatal(err)
				}
			}
			c.Stop(5) // the liar pretends to know nothing of epoch 2
			c.ReplaceDisk(5, before)
			c.Start(5)
			nodes := []int{1, 2, 3, 4}
			if all {
				nodes = append(nodes, 5)
			}
			_, err := c.ProposeReshare("default", 3, nodes...)
			if !errors.Is(err, node.ErrUsage) {
				t.Errorf("a reshare of epoch 1: %v", err)
			}
			time.Sleep(time.Minute)
			// The liar shows epoch 2 to a client, in a refusal. The client can still use
			// the keyset.
			plant := (&protocol.Refusal{Code: protocol.CodeUnknownEpoch, Text: "x", Certificate: second.Append(nil)}).Append(nil)
			c.Network.Lie(5, func(req, resp []byte) []byte {
				if op := protocol.RequestOp(req); op == protocol.OpEncrypt || op == protocol.OpDecrypt {
					return plant
				}
				return resp
			})
			for range 10 {
				scenarios.MustOpen(t, k, scenarios.MustSeal(t, k), "a client that the liar shows epoch 2")
			}
			scenarios.MustOpen(t, k, old, "an object of epoch 1")
		})
	}
}

// A member cannot stay in the keyset by withholding its signature on epoch 2. The
// operators of the others erase the keys of epoch 2 and share those of epoch 1 again
// without it. Clients that were shown epoch 2 follow.
func TestReshareAfterGivenUpEpoch(t *testing.T) {
	scenarios.SkipIfShort(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := scenarios.NewCluster(t, 5, 3, taetest.WithTAE3())
		k := c.Client("app").Keyset("default")
		old := scenarios.MustSeal(t, k)
		c.Withhold(5, 5, 1, 2, 3, 4)
		if _, err := c.Node(1).Rotate("default"); err != nil {
			t.Fatal(err)
		}
		c.Stuck(t, 1, 2, 3, 4)
		second := c.CertificateAt(t, 5, "default")
		for i := 1; i <= 4; i++ {
			if _, err := c.Node(i).Abort("default"); err != nil {
				t.Fatal(err)
			}
		}
		c.Network.Lie(5, func(_, _ []byte) []byte { return nil }) // it says nothing more to members
		c.Stop(5)
		c.Destroy(t, 2, 1, 2, 3, 4)
		for i := 1; i <= 4; i++ {
			c.Stop(i)
			c.Start(i)
		}
		c.Reshare("default", 3, 1, 2, 3, 4)
		scenarios.MustOpen(t, k, old, "after the reshare")
		led := c.Client("app")
		plant := (&protocol.Refusal{Code: protocol.CodeUnknownEpoch, Text: "x", Certificate: second.Append(nil)}).Append(nil)
		answer := protocol.KeysetsAnswer([]*protocol.Certificate{second})
		c.Start(5)
		c.Network.Lie(5, func(req, resp []byte) []byte {
			switch op := protocol.RequestOp(req); {
			case op == 16:
				return answer
			case op < 4:
				return plant
			}
			return resp
		})
		for range 5 {
			scenarios.MustOpen(t, led.Keyset("default"), scenarios.MustSeal(t, led.Keyset("default")), "a client that is shown epoch 2")
			scenarios.MustOpen(t, k, old, "a client that is open")
		}
		if k3, err := c.Node(1).Rotate("default"); err != nil || k3.Epoch != 3 {
			t.Errorf("the number is used again: %d %v", k3.Epoch, err)
		}
	})
}
