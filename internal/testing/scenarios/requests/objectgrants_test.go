//go:build system

package requests

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/policy"
	"github.com/tae/tae/internal/testing/rotatetest"
	"github.com/tae/tae/internal/testing/scenarios"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// An objectForm is a suite, a mode and a kind of body.
type objectForm struct{ suite, mode, kind string }

var objectForms = []objectForm{
	{"tae1", "sealed", "message"}, {"tae1", "sealed", "datakey"}, {"tae1", "sealed", "file"}, {"tae1", "sealed", "pipe"},
	{"tae1", "layered", "file"}, {"tae1", "layered", "pipe"}, {"tae1", "lattice", "file"}, {"tae1", "recrypt", "file"},
	{"tae3", "sealed", "message"}, {"tae3", "sealed", "datakey"}, {"tae3", "sealed", "file"}, {"tae3", "sealed", "pipe"},
	{"tae3", "layered", "file"}, {"tae3", "layered", "pipe"},
}

// grantWorld is a cluster of 2 of 3 with two objects of one form. "app" has every right, and
// "support" those that the test gives it.
type grantWorld struct {
	*scenarios.Cluster
	objectForm
	t               *testing.T
	granted, victim []byte
}

// inEveryForm plays with objects of epoch 1 while epoch 2 is active. The forms of a keyset share
// a cluster, since key generation takes most of the time.
func inEveryForm(t *testing.T, support taetest.Rights, play func(t *testing.T, w *grantWorld)) {
	t.Parallel()
	for _, keyset := range []struct {
		name   string
		option taetest.Option
		forms  []objectForm
	}{{"tae1", scenarios.WithLayers(2), objectForms[:6]}, {"ring", taetest.WithModes("sealed", "lattice", "recrypt"), objectForms[6:8]}, {"tae3", withLayered3(2), objectForms[8:]}} {
		t.Run(keyset.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := grantCluster(t, support, keyset.option)
				var worlds []*grantWorld
				for _, f := range keyset.forms {
					worlds = append(worlds, newGrantWorld(t, c, f))
				}
				c.Rotate("default")
				for _, w := range worlds {
					t.Log(w.objectForm)
					play(t, w)
				}
			})
		})
	}
}

func grantCluster(t testing.TB, support taetest.Rights, opts ...taetest.Option) *scenarios.Cluster {
	return scenarios.NewCluster(t, 3, 2, append(opts, taetest.WithClient("app", taetest.Rights{Encrypt: true, Decrypt: true, Rotate: true}), taetest.WithClient("support", support))...)
}

func newGrantWorld(t *testing.T, c *scenarios.Cluster, f objectForm) *grantWorld {
	w := &grantWorld{Cluster: c, objectForm: f, t: t}
	k := w.Client("app").Keyset("default")
	if f.kind == "message" { // one request gives both the same openings, and in tae3 one signature
		made, err := k.EncryptBatch(t.Context(), []client.Item{{Data: []byte("a")}, {Data: []byte("b")}})
		w.must(err)
		w.granted, w.victim = made[0].Data, made[1].Data
	} else {
		w.granted, w.victim = w.seal(k), w.seal(k)
	}
	return w
}

func (w *grantWorld) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *grantWorld) seal(k *client.Keyset) (object []byte) {
	k, err := k.WithMode(w.mode)
	w.must(err)
	switch w.kind {
	case "message":
		object, err = k.Encrypt(w.t.Context(), []byte("m"), nil)
	case "datakey":
		object, err = k.WrappedDataKey(w.t.Context(), 32, nil)
	case "pipe":
		object = rotatetest.EncryptPipe(w.t, k, w.mode, []byte("m"), nil)
	case "file":
		var f *os.File
		f, err = os.Create(filepath.Join(w.t.TempDir(), "object"))
		w.must(err)
		w.must(errors.Join(k.EncryptFile(w.t.Context(), f, bytes.NewReader([]byte("m")), nil), f.Close()))
		object, err = os.ReadFile(f.Name())
	}
	w.must(err)
	return object
}

// read returns nil if a new client of support opens the object.
func (w *grantWorld) read(object []byte, opts ...client.Option) error {
	cl := w.Client("support", opts...)
	defer cl.Close()
	k := cl.Keyset("default")
	if w.kind == "datakey" {
		_, err := k.UnwrapDataKey(w.t.Context(), object, nil)
		return err
	}
	r, err := k.DecryptReader(w.t.Context(), bytes.NewReader(object), nil)
	if err == nil {
		_, err = io.Copy(io.Discard, r)
		r.Close()
	}
	return err
}

func (w *grantWorld) rotated(by string, object []byte) []byte {
	store := &client.MemoryStore{}
	store.Put("o", bytes.Clone(object))
	for r, err := range w.Client(by).Keyset("default").Rotate(w.t.Context(), store, client.RotateOptions{}) {
		w.must(errors.Join(err, r.Err))
	}
	return store.Get("o")
}

func (w *grantWorld) header(object []byte) *protocol.Header {
	h := new(protocol.Header)
	_, err := h.Parse(object)
	w.must(err)
	return h
}

func (w *grantWorld) id(object []byte) protocol.Identity { return w.header(object).ID() }

// grantObjects replaces the object grants of support at every node.
func grantObjects(c *scenarios.Cluster, keyset string, expires config.Time, ids ...protocol.Identity) {
	p := c.Policy()
	for _, id := range ids {
		p.GrantObject(config.ObjectGrant{Client: "support", Keyset: keyset, Object: config.Hash(id), Expires: expires})
	}
	for i := 1; i <= c.N; i++ {
		node.ControlOf(c.Node(i)).Gate.SetRules(policy.NewRules(c.Config, p))
	}
}

func askAs(c *scenarios.Cluster, name string, i int, req []byte) []byte {
	return c.Node(i).Handle(context.Background(), protocol.Caller{Key: protocol.ClientKey(c.Config.Clients[name])}, req)
}

type callFunc func(node int, req []byte) []byte

func (f callFunc) Call(_ context.Context, node int, req []byte) ([]byte, error) {
	return f(node, req), nil
}

// A client with no other right reads its object, until the grant expires or the object is rotated.
func TestObjectGrant(t *testing.T) {
	inEveryForm(t, taetest.Rights{}, func(t *testing.T, w *grantWorld) {
		denied := func(what string, object []byte) {
			t.Helper()
			if err := w.read(object); !errors.Is(err, client.ErrDenied) {
				t.Errorf("%s: %v", what, err)
			}
		}
		grantObjects(w.Cluster, "other", 0, w.id(w.granted))
		denied("a grant under another keyset", w.granted)
		grantObjects(w.Cluster, "default", config.Time(time.Now().Add(time.Hour).Unix()), w.id(w.granted))
		w.must(w.read(w.granted))
		denied("another object", w.victim)
		if _, err := w.Client("support").Keyset("default").Encrypt(t.Context(), nil, nil); !errors.Is(err, client.ErrDenied) {
			t.Errorf("encrypt: %v", err)
		}
		moved := w.rotated("app", w.granted)
		denied("the rotated object", moved)
		grantObjects(w.Cluster, "default", config.Time(time.Now().Add(time.Hour).Unix()), w.id(moved))
		w.must(w.read(moved))
		grantObjects(w.Cluster, "default", config.Time(time.Now().Unix()), w.id(moved))
		denied("an expired grant", moved)
	})
}

// Denied requests use up no budget, and granted ones do.
func TestObjectGrantLimits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newGrantWorld(t, grantCluster(t, taetest.Rights{}, scenarios.WithLimits(config.PolicyLimits{Decrypt: config.Limit{PerDay: 1}})), objectForms[0])
		grantObjects(w.Cluster, "default", 0, w.id(w.granted))
		w.Stop(3)
		for i, c := range []struct {
			object []byte
			opens  bool
		}{{w.victim, false}, {w.victim, false}, {w.granted, true}, {w.granted, false}} {
			if err := w.read(c.object); (err == nil) != c.opens {
				t.Errorf("read %d: %v", i, err)
			}
		}
	})
}

// A grantRule stands in for the check of honest nodes in a control.
type grantRule func(granted protocol.Identity, asked []protocol.Identity) bool

// grantGame is the network of support. Node 1 is corrupt and serves it everything.
type grantGame struct {
	*grantWorld
	grant protocol.Identity
	weak  grantRule // nil: the nodes' own check

	mu    sync.Mutex
	items map[protocol.Op][]byte // of the granted object
}

func (g *grantGame) ask(i int, req []byte) []byte {
	if ids := protocol.Identities(req); i == 1 || g.weak != nil && ids != nil && g.weak(g.grant, ids) {
		return askAs(g.Cluster, "app", i, req)
	}
	return askAs(g.Cluster, "support", i, req)
}

// opens reports whether an object opens when send handles each decrypt or open request for it.
func (g *grantGame) opens(object []byte, send func(i int, target, item []byte) []byte) bool {
	defer synctest.Wait() // for the requests that the client did not await
	return nil == g.read(object, client.WithTransport(callFunc(func(i int, req []byte) []byte {
		if len(protocol.Identities(req)) != 1 {
			return g.ask(i, req)
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		end := 30 + int(req[29]) // of the target; spec 8.3
		return send(i, req[:end], req[end+2:])
	})))
}

func itemsRequest(target []byte, items ...[]byte) []byte {
	return append(binary.BigEndian.AppendUint16(bytes.Clone(target), uint16(len(items))), slices.Concat(items...)...)
}

func (g *grantGame) alone(i int, target, item []byte) []byte {
	return g.ask(i, itemsRequest(target, item))
}

// beside sends the item in one request with the granted one, and cuts its part out of the response.
func (g *grantGame) beside(position int) func(int, []byte, []byte) []byte {
	return func(i int, target, item []byte) []byte {
		op := protocol.RequestOp(target)
		items := [][]byte{g.items[op], g.items[op]}
		items[position] = item
		both := g.ask(i, itemsRequest(target, items...))
		if both[1] != byte(protocol.CodeOK) {
			return both
		}
		one, rest := []byte{both[0], both[1], both[2+position]}, both[4:]
		if g.mode == "lattice" && op == protocol.OpDecrypt {
			one, rest = append(one, rest[2*position:][:2]...), rest[4:]
		}
		return append(one, rest[position*len(rest)/2:][:len(rest)/2]...)
	}
}

// With a grant for one object, the rights to encrypt and rotate, and t-1 nodes, no other object opens.
func TestGameObjectGrant(t *testing.T) {
	inEveryForm(t, taetest.Rights{Encrypt: true, Rotate: true}, func(t *testing.T, w *grantWorld) {
		g := &grantGame{grantWorld: w, items: map[protocol.Op][]byte{}}
		grant := func(id protocol.Identity) { g.grant = id; grantObjects(w.Cluster, "default", 0, id) }
		grant(w.id(w.granted))
		if !g.opens(w.granted, func(i int, target, item []byte) []byte {
			g.items[protocol.RequestOp(target)] = bytes.Clone(item)
			return g.alone(i, target, item)
		}) {
			t.Fatal("the granted object does not open")
		}
		own := w.seal(w.Client("support").Keyset("default"))
		movedVictim, movedGranted := w.rotated("support", w.victim), w.rotated("support", w.granted)
		nearly := w.id(w.victim)
		nearly[31] ^= 1

		anyObject := func(protocol.Identity, []protocol.Identity) bool { return true }
		first := func(id protocol.Identity, asked []protocol.Identity) bool { return asked[0] == id }
		some := func(id protocol.Identity, asked []protocol.Identity) bool { return slices.Contains(asked, id) }
		auditID := func(id protocol.Identity, asked []protocol.Identity) bool {
			return [8]byte(asked[0][:]) == [8]byte(id[:])
		}
		if w.objectForm.suite == "tae3" && w.mode == "layered" { // a request has one item, whatever the policy
			first, some = nil, nil
		}
		for _, attack := range []struct {
			name    string
			grant   protocol.Identity
			object  []byte
			send    func(int, []byte, []byte) []byte
			control grantRule // nil: the attack fails whatever the policy
		}{
			{"asks for it", w.id(w.granted), w.victim, g.alone, anyObject},
			{"asks behind the granted item", w.id(w.granted), w.victim, g.beside(1), first},
			{"asks before the granted item", w.id(w.granted), w.victim, g.beside(0), some},
			{"rotates it", w.id(movedGranted), movedVictim, g.alone, anyObject},
			{"has a grant for its own object", w.id(own), w.victim, g.alone, anyObject},
			{"has a grant with the same audit ID", nearly, w.victim, g.alone, auditID},
			{"gives it the granted identity", w.id(w.granted), w.victim, func(i int, target, item []byte) []byte {
				return g.alone(i, target, slices.Concat(g.grant[:], item[len(g.grant):]))
			}, nil},
			{"uses the granted object's values", w.id(w.granted), w.victim, func(i int, target, _ []byte) []byte {
				return g.alone(i, target, g.items[protocol.RequestOp(target)])
			}, nil},
		} {
			grant(attack.grant)
			if g.weak = nil; g.opens(attack.object, attack.send) {
				t.Errorf("the adversary %s, and the victim opens", attack.name)
			}
			if g.weak = attack.control; g.weak != nil && !g.opens(attack.object, attack.send) {
				t.Errorf("the adversary %s, and loses against the control too", attack.name)
			}
		}
	})
}

// BenchmarkObjectGrants reports a node's time for another client's decryption of one message with
// 10,000 object grants, as a ratio to that with none. It takes the median of alternating rounds.
func BenchmarkObjectGrants(b *testing.B) {
	c := grantCluster(b, taetest.Rights{})
	object, err := c.Client("app").Keyset("default").Encrypt(b.Context(), []byte("m"), nil)
	if err != nil {
		b.Fatal(err)
	}
	var requests sync.Map
	k := c.Client("app", client.WithTransport(callFunc(func(i int, req []byte) []byte {
		if protocol.RequestOp(req) == protocol.OpDecrypt {
			requests.Store(i, bytes.Clone(req))
		}
		return askAs(c, "app", i, req)
	}))).Keyset("default")
	if _, err := k.Decrypt(b.Context(), object, nil); err != nil {
		b.Fatal(err)
	}
	var n *node.Node
	var req []byte
	requests.Range(func(i, r any) bool { n, req = c.Node(i.(int)), r.([]byte); return false })
	gate, ids := node.ControlOf(n).Gate, make([]protocol.Identity, 10_000)
	for i := range ids {
		binary.BigEndian.PutUint32(ids[i][:], uint32(i))
	}
	none := gate.Rules()
	grantObjects(c, "default", config.Time(time.Now().Add(time.Hour).Unix()), ids...)
	many, app := gate.Rules(), protocol.Caller{Key: protocol.ClientKey(c.Config.Clients["app"])}
	round := func(rules *policy.Rules) float64 {
		gate.SetRules(rules)
		begun := time.Now()
		for range 200 {
			if response := n.Handle(b.Context(), app, req); response[1] != byte(protocol.CodeOK) {
				b.Fatal("refused")
			}
		}
		return float64(time.Since(begun))
	}
	var ratios []float64
	for b.Loop() {
		before, with, after := round(none), round(many)+round(many), round(none)
		ratios = append(ratios, with/(before+after))
	}
	slices.Sort(ratios)
	b.ReportMetric(ratios[len(ratios)/2], "with/without")
}
