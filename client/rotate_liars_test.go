package client_test

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
)

// liars are nodes that agree on how they lie to one rotation.
type liars struct {
	d     *direct
	kind  int
	key   int // on which they agree
	seed  uint64
	nodes []int
}

const lieKinds = 6

// lie turns a right answer to a rotation, in detail or with sums, into a wrong one.
func (l *liars) lie(node int, answer []byte) []byte {
	if !slices.Contains(l.nodes, node) || len(answer) < 8 || answer[1] != 0 {
		return answer
	}
	out, r := bytes.Clone(answer), rand.New(rand.NewPCG(l.seed, uint64(node)))
	switch l.kind {
	case 0: // the same wrong value of the same key, from all that hold it
		if l.d.suite == protocol.SuiteTAE1 {
			l.sameValue(node, out)
			break
		}
		fallthrough
	case 1:
		out[2+r.IntN(len(out)-2)] ^= 1 << r.IntN(8)
	case 2:
		for i := len(out) / 2; i < len(out); i++ {
			out[i] ^= byte(r.Uint32())
		}
	case 3:
		clear(out[len(out)/3:])
	case 4:
		out = out[:len(out)-1-r.IntN(4)]
	case 5:
		out = []byte{1, byte(protocol.CodeBadProof)}
	}
	return out
}

// sameValue changes the difference for one key in all items of a detailed answer with two
// items.
func (l *liars) sameValue(node int, out []byte) {
	layout := l.d.epochs[0][1].Certificate.Layout()
	held := layout.HeldBy(node)
	pos := slices.Index(held, l.key)
	if pos < 0 {
		return
	}
	const items = 2
	size := (len(out) - 2 - items) / items
	values := (size/len(held) - 16) / 32
	for i := range items {
		if at := 2 + items + i*size + pos*values*32; at < len(out) {
			out[at] ^= byte(l.seed) | 1
		}
	}
}

// Up to t-1 nodes lie in a rotation, together or each by itself, and others are down.
// Every object decrypts afterwards. Control: with NoVerify, objects are lost.
func TestRotateNeverDestroys(t *testing.T) {
	testtier.Slow(t)
	trials := testtier.Pick(t, 8, 24)
	for _, c := range []struct {
		suite protocol.Suite
		n, th int
	}{{protocol.SuiteTAE1, 3, 2}, {protocol.SuiteTAE1, 4, 2}, {protocol.SuiteTAE1, 5, 3}, {protocol.SuiteTAE3, 4, 2}} {
		t.Run(fmt.Sprintf("%v-%d-%d", c.suite, c.n, c.th), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDirect(t, c.suite, c.n, c.th)
				g := newLiarGame(t, d)
				d.next()
				count := map[string]int{}
				for trial := range trials {
					for kind, what := range g.play(uint64(trial), client.RotateOptions{}) {
						if count[what]++; what == "lost" {
							t.Fatalf("trial %d: object %d is lost", trial, kind)
						}
					}
				}
				t.Logf("%d trials: %v", trials, count)
				if c.suite == protocol.SuiteTAE3 {
					return
				}
				for trial := range uint64(10 * trials) { // few of them: the liars are soon among those that are asked
					for _, what := range g.play(trial, client.RotateOptions{NoVerify: true}) {
						if what == "lost" {
							return
						}
					}
				}
				t.Error("control: without verification nothing is lost")
			})
		})
	}
}

// liarGame is a message and a stream, and what they decrypt to.
type liarGame struct {
	t       *testing.T
	d       *direct
	objects [][]byte
	plain   []byte
}

func newLiarGame(t *testing.T, d *direct) *liarGame {
	g := &liarGame{t: t, d: d, plain: []byte("what is not to be lost")}
	message, err := d.client().Encrypt(t.Context(), g.plain, nil)
	if err != nil {
		t.Fatal(err)
	}
	var pipe bytes.Buffer
	w := d.client().EncryptWriter(t.Context(), &pipe, nil)
	if _, err := w.Write(g.plain); err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	g.objects = [][]byte{message, pipe.Bytes()}
	return g
}

// play rotates each object, twice in one request. It returns for each whether it was
// moved, old or lost.
func (g *liarGame) play(seed uint64, o client.RotateOptions) (out []string) {
	d, r := g.d, rand.New(rand.NewPCG(seed, 7))
	order := r.Perm(d.n)
	l := &liars{d: d, kind: int(seed) % lieKinds, key: -1, seed: seed}
	for _, i := range order[:d.th-1] {
		l.nodes = append(l.nodes, i+1)
	}
	if d.suite == protocol.SuiteTAE1 {
		layout := d.epochs[0][1].Certificate.Layout()
		held := layout.HeldBy(l.nodes[0])
		l.key = held[r.IntN(len(held))]
	}
	d.set(func() {
		d.lie = l.lie
		clear(d.down)
		for _, i := range order[d.th-1:][:r.IntN(d.n-d.th+1)] {
			d.down[i+1] = true
		}
	})
	var results [][]client.Rotated
	var stores []*client.MemoryStore
	for _, object := range g.objects {
		s := &client.MemoryStore{}
		s.Put("a", object)
		s.Put("b", object)
		list, _ := rotateAll(g.t, d.client(), s, o) // that it fails is allowed
		results, stores = append(results, list), append(stores, s)
	}
	d.set(func() { d.lie = nil; clear(d.down) })
	for i, s := range stores {
		for _, res := range results[i] {
			out = append(out, g.judge(s, res, g.objects[i]))
		}
	}
	return out
}

func (g *liarGame) judge(s *client.MemoryStore, r client.Rotated, old []byte) string {
	switch now := s.Get(r.Name); {
	case bytes.Equal(now, old):
		return "old"
	case g.opens(now):
		return "moved"
	}
	return "lost"
}

func (g *liarGame) opens(object []byte) bool {
	r, err := g.d.client().DecryptReader(g.t.Context(), bytes.NewReader(object), nil)
	if err != nil {
		return false
	}
	b, err := io.ReadAll(r)
	return err == nil && bytes.Equal(b, g.plain)
}
