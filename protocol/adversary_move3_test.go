package protocol

import (
	"fmt"
	"testing"

	"github.com/gtank/ristretto255"

	"github.com/tae/tae/dprf"
)

// askMove3 asks t nodes for a rotation and returns the sum of their answers, or nil if
// they refuse. proof is a signature without a path.
func (e *epochs3) askMove3(t testing.TB, from int, s Source, index, count uint16, proof []byte) *ristretto255.Element {
	t.Helper()
	target := targetOf(e.each[from-1].cert, OpRotate, e.cert.Params().All(), false)
	target.toEpoch, target.toAttempt = e.cert.Epoch, e.cert.Attempt
	req := appendProof(s.append(append(target.append(nil), 0, 1)), SuiteTAE3, ModeSealed, index, count, proof)
	var q []int
	var values []*ristretto255.Element
	for node := 1; node <= e.cert.T; node++ {
		answer := e.servers[node].Handle(e.caller(), req)
		if answer[1] != 0 {
			return nil
		}
		q, values = append(q, node), append(values, ref3Point(answer[2:34]))
	}
	return ref3Combine(e.cert.N, q, values)
}

// opensWith3 reports whether y opens an object.
func opensWith3(t testing.TB, object []byte, y *ristretto255.Element, want string) bool {
	t.Helper()
	h, body := header(t, object)
	o, ok := openedWith(h, y)
	if !ok {
		return false
	}
	m, _, err := o.Message(body, nil)
	return err == nil && string(m) == want
}

// Both keys of a retired epoch are stolen, so signatures on any identity can be forged in
// that epoch. The right to rotate still opens no object of a later epoch.
func TestGame3MoveOneParent(t *testing.T) {
	e := fixedCluster3(t, 3, 2, "parents").later3(t, 3)
	_, list := e.each[1].make3(t, fixed32("b"), fixed32("seed"), Message{Plaintext: []byte("the secret")})
	later := list[0]
	_, list = e.each[2].make3(t, fixed32("b 3"), fixed32("seed 3"), Message{Plaintext: []byte("the secret")})
	fresh := list[0]
	tokens, _ := e.rotate3(t, []int{1, 2}, honest, later)
	moved := apply(t, tokens[0], later)
	stolen := e.each[0]
	less := func(a, b *ristretto255.Element) *ristretto255.Element {
		return ristretto255.NewElement().Subtract(a, b)
	}
	for i, object := range [][]byte{later, fresh, moved} {
		h, _ := header(t, object)
		id := h.ID()
		for _, x0 := range []Identity{id, h.Source.X0} {
			signature := ref3Sign(stolen.g[0], ref3Signed(e.cert.Keyset[:], 1, 1, ref3Leaf(x0[:])))
			sum := e.askMove3(t, 1, Source{X0: x0}, 0, 1, signature)
			if sum == nil {
				t.Fatal("a forged signature of a stolen epoch is refused: the game is not played")
			}
			gained := ref3Sum(sum, stolen.y(x0[:]))
			for _, v := range [][]byte{later, fresh, moved} {
				if opensWith3(t, v, gained, "the secret") {
					t.Errorf("object %d: stolen keys and the right to rotate open an object of a later epoch", i)
				}
			}
		}
		// Control: an object keeps its identity.
		if i > 0 {
			kept := less(e.y(id[:]), stolen.y(id[:]))
			if !opensWith3(t, object, ref3Sum(kept, stolen.y(id[:])), "the secret") {
				t.Error("control: identity kept")
			}
		}
	}
	// Control: the node takes the new identity from the request, and it is that of the
	// attacker's own object.
	h, _ := header(t, later)
	own := fixed("own identity")
	if sum := less(e.y(own), e.each[1].y(h.Source.X0[:])); !opensWith3(t, later, less(e.y(own), sum), "the secret") {
		t.Error("control: identity from the request")
	}
	// After the theft, the old key alone does not open the moved object. With the token
	// it does.
	delta := ref3Point(tokens[0].Delta[:])
	old := e.each[1].y(h.Source.X0[:])
	if opensWith3(t, moved, old, "the secret") || opensWith3(t, moved, delta, "the secret") {
		t.Error("the old key alone, or the token alone, opens the moved object")
	}
	if !opensWith3(t, moved, ref3Sum(old, delta), "the secret") {
		t.Error("control: the token and the old key do not open the moved object")
	}
}

// A rotation is refused as a whole if one item has no valid signature of the old epoch on
// its identity, or if an object occurs twice.
func TestGame3MoveProofs(t *testing.T) {
	e := fixedCluster3(t, 3, 2, "proofs").later3(t, 2)
	_, objects := e.each[0].make3(t, fixed32("b"), fixed32("seed"), Message{Plaintext: []byte("a")}, Message{Plaintext: []byte("b")})
	h, _ := header(t, objects[0])
	o, _ := header(t, objects[1])
	if e.askMove3(t, 1, h.Source, h.Index, h.Count, h.Proof) == nil {
		t.Fatal("a good proof is refused")
	}
	bad := append([]byte(nil), h.Proof...)
	bad[len(bad)-1] ^= 1
	foreign := ref3Sign(e.g[0], ref3Signed(e.cert.Keyset[:], 1, 1, ref3Leaf(h.Source.X0[:])))
	for what, sum := range map[string]*ristretto255.Element{
		"another path":            e.askMove3(t, 1, h.Source, h.Index, h.Count, bad),
		"another's proof":         e.askMove3(t, 1, h.Source, o.Index, o.Count, o.Proof),
		"an invented identity":    e.askMove3(t, 1, Source{X0: Identity(fixed("invented"))}, h.Index, h.Count, h.Proof),
		"a signature under epoch": e.askMove3(t, 1, h.Source, 0, 1, foreign),
	} {
		if sum != nil {
			t.Errorf("%s: served", what)
		}
	}
	good, err := CheckProofs(e.each[0].cert, []*Header{h, {Params: h.Params, Epoch: 1, Source: h.Source, Proof: bad, Index: h.Index, Count: h.Count}, o})
	if err != nil || fmt.Sprint(good) != "[true false true]" {
		t.Errorf("checked by the client: %v, %v", good, err)
	}
	// The same object twice, also in two encodings.
	target := targetOf(e.each[0].cert, OpRotate, e.cert.Params().All(), false)
	target.toEpoch, target.toAttempt = 2, 1
	item := appendProof(h.Source.append(nil), SuiteTAE3, ModeSealed, h.Index, h.Count, h.Proof)
	req := append(append(append(target.append(nil), 0, 2), item...), item...)
	if codeOf(e.servers[1].Handle(e.caller(), req)) != CodeMalformed {
		t.Error("an object twice is served")
	}
	// One bad item makes the nodes refuse the whole request. The refusal names the item.
	other := appendProof(o.Source.append(nil), SuiteTAE3, ModeSealed, o.Index, o.Count, bad)
	req = append(append(append(target.append(nil), 0, 2), item...), other...)
	answer := e.servers[1].Handle(e.caller(), req)
	if _, err := OpenAnswer(answer); err == nil || codeOf(answer) != CodeBadProof || err.Error() != "bad proof: item 1" {
		t.Errorf("one bad item: %v", err)
	}
}

// The attacker has the shares of t-1 nodes, all keys of the first of three epochs, and
// everything that honest nodes answer to rotations. That does not give a victim's value
// in epoch 2 or 3. Without any one of the rules it does.
func TestGame3MoveSpan(t *testing.T) {
	skipUnderRace(t)
	minus := func(a, b form3) form3 {
		out := form3{}
		for v, x := range a {
			out[v] = x
		}
		for v, x := range b {
			y := ref3Int(ref3LE(x))
			y.Sub(ref3Q, y)
			if out[v] != nil {
				y.Add(y, out[v]).Mod(y, ref3Q)
			}
			out[v] = y
		}
		return out
	}
	for n := 2; n <= 5; n++ {
		for th := 2; th <= n; th++ {
			quorums(n, th-1, func(corrupt dprf.Set) {
				play := func(off string) bool {
					child := func(epoch, id string) string {
						switch off {
						case "identity kept":
							return id
						case "source epoch not hashed":
							return "m(" + id + ")"
						}
						return "m" + epoch + "(" + id + ")"
					}
					ids := []string{"victim2", "victim3", "own"}
					for _, epoch := range []string{"1", "2"} {
						for _, id := range append([]string(nil), ids...) {
							ids = append(ids, child(epoch, id))
						}
					}
					var known []form3
					for node := 1; node <= n; node++ {
						for _, id := range ids {
							known = append(known, form("1", id, node, th)) // stolen
							if corrupt.Has(node) {
								known = append(known, form("2", id, node, th), form("3", id, node, th))
							}
						}
						if corrupt.Has(node) {
							continue
						}
						known = append(known, form("2", "own", node, th), form("3", "own", node, th))
						move := func(from, to, id string) {
							made := child(from, id)
							if off == "identity from the request" {
								made = "own"
							}
							if off == "two values" {
								known = append(known, form(from, id, node, th), form(to, made, node, th))
								return
							}
							known = append(known, minus(form(to, made, node, th), form(from, id, node, th)))
						}
						for _, id := range []string{"victim2", "victim3", "own"} { // proofs of epoch 1 are forged
							move("1", "2", id)
							move("1", "3", id)
						}
						move("2", "3", "victim2")
						move("2", "3", "own")
						move("2", "3", child("1", "victim2"))
					}
					for _, want := range []form3{form("2", "victim2", 0, th), form("3", child("2", "victim2"), 0, th), form("3", "victim3", 0, th)} {
						if inSpan3(known, want) {
							return true
						}
					}
					return false
				}
				if play("") {
					t.Errorf("n=%d t=%d: %v reach a victim's value", n, th, corrupt)
				}
				for _, off := range []string{"identity kept", "source epoch not hashed", "identity from the request", "two values"} {
					if !play(off) {
						t.Errorf("n=%d t=%d: control %q", n, th, off)
					}
				}
			})
			if testing.Short() && n >= 4 {
				break
			}
		}
	}
}
