package protocol

import (
	"bytes"
	"encoding/hex"
	"errors"
	"testing"

	"github.com/tae/tae/dprf"
)

func addSeedLists(f *testing.F, vectors []vector, field string) {
	f.Helper()
	count := 0
	for _, v := range vectors {
		list, _ := v[field].([]any)
		for _, s := range list {
			if b, err := hex.DecodeString(s.(string)); err == nil {
				f.Add(b)
				count++
			}
		}
	}
	if count == 0 {
		f.Fatal("no seeds")
	}
}

// FuzzToken parses any bytes as a token; only the stored one moves a stored object to
// where it opens.
func FuzzToken(f *testing.F) {
	vectors := append(loadVectors(f, "rotate"), loadVectors3(f, "rotate")...)
	addSeedLists(f, vectors, "tokens")
	layered := movesOfVectors(loadVectors(f, "layered"))
	addSeeds(f, layered, "token")
	ring := movesOfVectors(loadVectors(f, "ring"))
	addSeeds(f, ring, "token") // those of lattice are too long to be stored
	for _, b := range storedTokens(f) {
		f.Add(withChecksum(b))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		token, err := ParseToken(b)
		if err != nil {
			if token != nil {
				t.Error("a token with an error")
			}
			return
		}
		if !bytes.Equal(token.Append(nil), b) && !bytes.Equal(token.AppendChecked(nil), b) {
			t.Error("not canonical")
		}
		objects := [][]byte{layered[0].bytes(t, "object"), ring[0].bytes(t, "object")}
		for _, v := range vectors {
			objects = append(objects, v.list(t, "objects")...)
		}
		for _, object := range objects {
			h, _ := header(t, object)
			next, changed, err := token.Apply(h)
			if err != nil {
				if next != nil || changed {
					t.Error("a header with an error")
				}
				continue
			}
			out := next.Append(nil)
			if parsed, rest, err := ParseHeader(out); err != nil || len(rest) != 0 || !bytes.Equal(parsed.Append(nil), out) {
				t.Errorf("a malformed header: %v", err)
			}
			if next.ID() != token.ID || next.Epoch != token.To || changed == (h.ID() == token.ID) {
				t.Error("another object than the token names")
			}
			if again, changed, err := token.Apply(next); err != nil || changed || again != next {
				t.Errorf("applied twice: %v", err)
			}
		}
	})
}

// movesOfVectors are the moves of the vectors of layered objects.
func movesOfVectors(vectors []vector) (moves []vector) {
	for _, v := range vectors {
		for _, m := range v["moves"].([]any) {
			moves = append(moves, m.(map[string]any))
		}
	}
	return moves
}

// FuzzRotateRequest parses any bytes as the items of a rotate request of either suite.
func FuzzRotateRequest(f *testing.F) {
	seedWith(f, "rotate", "request")
	seedWith3(f, "rotate", "request")
	addSeeds(f, movesOfVectors(loadVectors(f, "layered")), "request")
	c := fixedCluster3(f, 3, 2, "rotate")
	f.Fuzz(func(t *testing.T, b []byte) {
		target, rest, err := readTarget(b)
		if err != nil || target.op != OpRotate {
			return
		}
		if r, err := readRotate(rest, &target, 3); err == nil {
			out := append(target.append(nil), refU16(r.count)...)
			w := newWork()
			defer w.done()
			for i := range r.count {
				r.identify(w, i, 1)
				proof, id, next := r.fromProof(i)[:3*dprf.TagSize], Identity(w.ids[0]), Identity(w.next[0])
				last := r.b[(i+1)*r.size-32:][:32]
				switch {
				case target.mode == ModeLayered:
					out = append(append(append(out, id[:]...), proof...), last...)
					continue
				case target.mode.Ring():
					o, err := readOpening(r.b[(i+1)*r.size-32-openingSize:], target.epoch)
					w.accepted[0] = true
					w.checkOpening(&target, 0, r.opening(i))
					if err != nil || o != r.opening(i) || w.accepted[0] != (id == o.identity(target.keyset, target.suite)) || next == id {
						t.Error("another identity")
					}
					out = append(o.Append(append(append(out, id[:]...), proof...)), last...)
					continue
				}
				s, err := readSource(r.b[i*r.size:], target.epoch)
				if err != nil || id != s.id(target.keyset, target.suite) || next == id {
					t.Error("another identity")
				}
				out = append(s.append(out), proof...)
			}
			if !bytes.Equal(out, b) {
				t.Error("not canonical")
			}
		} else if r.b != nil || r.count != 0 {
			t.Error("items with an error")
		}
		cert := *c.cert
		cert.Epoch = target.epoch
		items, err := readRotate3(rest, &cert, 16)
		if err != nil {
			if items != nil {
				t.Error("items with an error")
			}
			return
		}
		if len(items) == 0 || len(items) > 16 {
			t.Errorf("%d items", len(items))
		}
	})
}

// FuzzRotateHandle gives any bytes to servers of both suites that hold two epochs.
func FuzzRotateHandle(f *testing.F) {
	seedWith(f, "rotate", "request")
	seedWith(f, "rotate", "bad_request")
	seedWith3(f, "rotate", "request")
	e := fixedCluster(f, 3, 2).later(f, 2)
	e3 := fixedCluster3(f, 3, 2, "rotate").later3(f, 2)
	noRotate := func(_ Caller, _ string, op Op, _ int) *Refusal {
		if op == OpRotate {
			return refuse(CodeDenied, "no")
		}
		return nil
	}
	denied := NewServer(1, noRotate, e.servers[1].keysets)
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, s := range []*Server{e.servers[1], e3.servers[1]} {
			body, err := OpenAnswer(s.Handle(e.caller(), b))
			var refusal *Refusal
			if err != nil && !errors.As(err, &refusal) {
				t.Errorf("an answer that cannot be read: %v", err)
			}
			if target, _, perr := readTarget(b); err == nil && RequestOp(b) == OpRotate {
				if perr != nil || target.epoch != 1 || target.toEpoch != 2 || !target.quorum.Has(1) || len(body) == 0 {
					t.Error("served what is to be refused")
				}
			}
		}
		if RequestOp(b) == OpRotate && denied.Handle(e.caller(), b)[1] == 0 {
			t.Error("answered without a right")
		}
	})
}

// FuzzRotateAnswer is any answer of node 1: in detail a wrong one is found, and it
// never makes a wrong token.
func FuzzRotateAnswer(f *testing.F) {
	addSeedLists(f, loadVectors(f, "rotate"), "answers")
	e := fixedCluster(f, 3, 2).later(f, 2)
	objects := e.each[0].encrypt(f, e.all(), false, Message{Plaintext: sequence(3)}, Message{Plaintext: sequence(40)})
	rot, err := NewRotation(e.each[0].cert, e.cert, testAuthor, headersOf(f, objects...))
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, detail := range []bool{false, true} {
			q := dprf.SetOf(1, 2)
			if detail {
				q = e.all()
			}
			r, err := rot.Round(q, detail)
			if err != nil {
				t.Fatal(err)
			}
			err = r.Add(1, b)
			var n *NodeError
			if err != nil {
				if !errors.As(err, &n) || n.Node != 1 || r.got != 0 {
					t.Errorf("got %v", err)
				}
				continue
			}
			for _, node := range (q &^ 1).Nodes() {
				if err := r.Add(node, e.servers[node].Handle(e.caller(), r.Request())); err != nil {
					t.Fatal(err)
				}
			}
			out, err := r.Finish()
			if err != nil {
				t.Fatal(err)
			}
			for i, x := range out {
				if (x.Token == nil) == (x.Err == nil) {
					t.Error("neither a token nor an error")
				}
				if x.Token != nil && detail && !e.accepted(apply(t, x.Token, objects[i]), nil) {
					t.Error("a wrong token")
				}
			}
		}
	})
}

// FuzzVerifiedRotateAnswer is any answer of node 1 under TAE3: it is right or node 1 is
// named, and the tokens are right.
func FuzzVerifiedRotateAnswer(f *testing.F) {
	addSeedLists(f, loadVectors3(f, "rotate"), "answers")
	e := fixedCluster3(f, 3, 2, "rotate").later3(f, 2)
	_, objects := e.each[0].make3(f, fixed32("b move"), fixed32("seed move"), Message{sequence(3), nil}, Message{sequence(300), []byte("aad")}, Message{nil, nil})
	rot, err := NewRotation(e.each[0].cert, e.cert, testAuthor, headersOf(f, objects...))
	if err != nil {
		f.Fatal(err)
	}
	first, _ := rot.VerifiedRound(0)
	others := [][]byte{2: e.servers[2].Handle(e.caller(), first.Request()), 3: e.servers[3].Handle(e.caller(), first.Request())}
	h, _ := header(f, objects[0])
	next := h.Source.child(h.Keyset, h.Suite, 1)
	made := next.id(h.Keyset, h.Suite)
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := rot.VerifiedRound(dprf.SetOf(1, 2, 3))
		if err != nil {
			t.Fatal(err)
		}
		first := r.Add(1, b)
		var n *NodeError
		if first != nil && (!errors.As(first, &n) || n.Node != 1 || r.got != 0) {
			t.Errorf("got %v", first)
		}
		for node := 2; node <= 3; node++ {
			if err := r.Add(node, others[node]); err != nil {
				t.Errorf("an honest node is blamed: %v", err)
			}
		}
		if !r.Done() {
			t.Fatal("not done")
		}
		var lie *LieError
		if errors.As(errors.Join(first, r.Lies()[1]), &lie) && lie.Evidence != nil {
			if _, err := lie.Evidence.Verify(e.cert.Members); err != nil {
				t.Errorf("evidence does not convict: %v", err)
			}
		}
		if !opensWith3(t, apply(t, r.Tokens()[0], objects[0]), e.y(made[:]), string(sequence(3))) {
			t.Error("a wrong token")
		}
	})
}
