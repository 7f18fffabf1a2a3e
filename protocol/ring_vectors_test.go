package protocol

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/tae/tae/dprf"
)

// fixedRing is a cluster that offers the ring modes and is the same in every run.
func fixedRing(t testing.TB) *epochs {
	t.Helper()
	return fixedCluster(t, 3, 2).twin(t, func(c *Certificate) {
		c.Modes, c.Layers = ModesOf(ModeSealed, ModeLattice, ModeRecrypt), 0
	}).later(t, 3)
}

// asked runs a round's requests against the servers and keeps the answers.
func (e *epochs) asked(t testing.TB, q dprf.Set, request func(node int) []byte, add func(int, []byte) error) (answers [][]byte) {
	t.Helper()
	for _, node := range q.Nodes() {
		answer := e.servers[node].WithLedger(countAll).Handle(e.caller(), request(node))
		if err := add(node, answer); err != nil {
			t.Fatal(err)
		}
		answers = append(answers, answer)
	}
	return answers
}

// fixedRingFile makes an object from given secrets.
func (c *testCluster) fixedRingFile(t testing.TB, mode Mode, m, aad []byte, b, seed *[32]byte) (object []byte, f *RingFile, requests, answers [][]byte) {
	t.Helper()
	f = newRingFile(c.cert, mode, c.author, aad, b, seed)
	_, _ = f.Write(m)
	f.Commit()
	r, err := f.Round(dprf.SetOf(1, 3), false)
	if err != nil {
		t.Fatal(err)
	}
	answers = serveEpochs(t, c).asked(t, dprf.SetOf(1, 3), func(node int) []byte {
		requests = append(requests, r.Request(node))
		return r.Request(node)
	}, r.Add)
	var body bytes.Buffer
	if err := errors.Join(r.Finish(), f.Body(&body, bytes.NewReader(m))); err != nil {
		t.Fatal(err)
	}
	return append(bytes.Clone(f.Header()), body.Bytes()...), f, requests, answers
}

// ringOpened opens and decrypts an object with two nodes and keeps what was said.
func (e *epochs) ringOpened(t testing.TB, cert *Certificate, object []byte) vector {
	t.Helper()
	h, _ := header(t, object)
	v := vector{"nodes": []int{2, 3}}
	q := dprf.SetOf(2, 3)
	run := func(d *Decryption, err error, name string) Opened {
		if err != nil {
			t.Fatal(err)
		}
		r, err := d.Round(q, false)
		if err != nil {
			t.Fatal(err)
		}
		v[name+"_request"] = hx(r.Request())
		v[name+"_answers"] = hxs(e.asked(t, q, func(int) []byte { return r.Request() }, r.Add))
		o, err := r.Unmask(0)
		if err != nil {
			t.Fatal(err)
		}
		return o
	}
	d, err := NewOpening(cert, []*Header{h})
	o := run(d, err, "open")
	p, err := o.Opening()
	if err != nil || h.Open(p) != nil {
		t.Fatal(err)
	}
	v["opening"] = hx(p.Append(nil))
	d, err = NewDecryption(cert, []*Header{h})
	run(d, err, "decrypt")
	return v
}

func TestVectorsRing(t *testing.T) {
	e := fixedRing(t)
	var made []vector
	for _, mode := range ringModes {
		m, aad := sequence(100), []byte("aad")
		b, seed := fixed32("b ring %v", mode), fixed32("seed ring %v", mode)
		object, f, requests, answers := e.each[0].fixedRingFile(t, mode, m, aad, b, seed)
		rho := f.rhos[0]
		v := vector{"mode": mode.String(), "n": 3, "t": 2, "client_seed": hx(e.private.Seed()), "b": hx(b[:]), "seed": hx(seed[:]), "rho": hx(rho[:]), "r": hx(f.items[0].ring.opening.R[:]),
			"aad": hx(aad), "plaintext": hx(m), "w": hx(f.items[0].w[:]), "x_0": hx(f.items[0].x[:]), "nodes": []int{1, 3}, "encrypt_requests": hxs(requests), "encrypt_answers": hxs(answers),
			"object": hx(object), "read": e.ringOpened(t, e.each[0].cert, object)}
		var keys [][]string
		var moves []vector
		for n := 1; n <= 3; n++ {
			keys = append(keys, hxs(e.each[n-1].rawKeys()))
			if n == 1 {
				continue
			}
			pair := e.pair(t, n)
			h, _ := header(t, object)
			p, err := readOpening(refXOR(h.MaskedOpening, refRots(e.each[n-2].rawKeys(), h.Source.X0[:])), h.Epoch)
			if err != nil || h.Open(&p) != nil {
				t.Fatal(err)
			}
			rotSeed := fixed32("rotation %v %d", mode, n)
			rot, err := newRotation(e.each[n-2].cert, pair.cert, []*Header{h}, rotSeed)
			if err != nil {
				t.Fatal(err)
			}
			q := dprf.SetOf(1, 2)
			if n == 3 {
				q = pair.all()
			}
			round, _ := rot.Round(q, n == 3)
			answers := pair.asked(t, q, func(int) []byte { return round.Request() }, round.Add)
			out, err := round.Finish()
			if err != nil || out[0].Err != nil {
				t.Fatal(err, out[0].Err)
			}
			object = applyLayered(t, out[0].Token, object)
			moves = append(moves, vector{"to": n, "seed": hx(rotSeed[:]), "r": hx(rot.openings[0].R[:]), "request": hx(round.Request()), "nodes": q.Nodes(), "answers": hxs(answers),
				"token": hx(out[0].Token.Append(nil)), "object": hx(object), "read": pair.ringOpened(t, pair.cert, object)})
		}
		v["keys"], v["moves"] = keys, moves
		made = append(made, v)
	}
	checkVectors(t, "ring", made)
	for i, v := range loadVectors(t, "ring") {
		checkRingVector(t, i, v)
	}
}

// checkRingVector checks a vector against the second implementation and the model of the
// span check, which is a third one of what nodes answer.
func checkRingVector(t *testing.T, i int, v vector) {
	mode, err := ParseMode(v["mode"].(string))
	if err != nil {
		t.Fatal(err)
	}
	keys := map[uint16][][]byte{}
	for n := range 3 {
		keys[uint16(n+1)] = (vector{"keys": v["keys"].([]any)[n]}).list(t, "keys")
	}
	m := newSpanModel(t, 3, 2, spanRules{})
	same := func(what string, have any, want []byte) {
		if have.(string) != hx(want) {
			t.Errorf("vector %d: %s", i, what)
		}
	}
	stream := refCTR(v.bytes(t, "seed"), 62)
	same("rho", v["rho"], stream[:30])
	same("r", v["r"], stream[30:])
	object, aad := v.bytes(t, "object"), v.bytes(t, "aad")
	o := refSplitRing(object)
	keyset := o.params[14:30]
	cover := &refCover{v.bytes(t, "x_0"), stream[30:], 0, 0, make([]byte, 32)}
	_, commitments, r := refOpenings(v.bytes(t, "b"), 3)
	text := slices.Concat(refAuthor(t, v), r, v.bytes(t, "plaintext"), []byte{1})
	group := map[Mode]int{ModeLattice: 12, ModeRecrypt: 30}[mode]
	text = append(text, make([]byte, (group-len(text)%group)%group)...)
	w := refW(stream[:30], 1, refRingBody(mode, refRingCode(mode, text)), refAD(o.params, aad))
	same("w", v["w"], w)
	same("x_0", v["x_0"], refX((&refSession{keyset, 1, refAuthor(t, v), r}).context(), w))
	for k, a := range v["encrypt_answers"].([]any) {
		node := []int{1, 3}[k]
		req := v.list(t, "encrypt_requests")[k]
		s, _, _ := refOpenings(v.bytes(t, "b"), 3)
		if tail := slices.Concat([]byte{3}, bytes.Join(commitments, nil), s[node-1], refU16(1), w, stream[30:]); !bytes.HasSuffix(req, tail) || req[3] != byte(mode) {
			t.Errorf("vector %d: encrypt request %d", i, k)
		}
		same("encrypt answer", a, append([]byte{1, 0}, encodeParts(mode, keys, m.ringEncrypt(mode, node, dprf.SetOf(1, 3), false, moveOf{1, string(o.x)}))...))
	}
	check := func(n int, object []byte, cover *refCover, read vector) {
		o := refSplitRing(object)
		same("opening", read["opening"], cover.bytes())
		if !bytes.Equal(o.x, cover.identity(keyset)) {
			t.Errorf("vector %d: identity in epoch %d", i, n)
		}
		if m, _, err := refOpenRing(refRules{}, keys[uint16(n)], object, aad); err != nil || !bytes.Equal(m, v.bytes(t, "plaintext")) {
			t.Errorf("vector %d: the object of epoch %d does not open: %v", i, n, err)
		}
		of := moveOf{uint16(n), string(o.x)}
		for _, op := range []string{"open", "decrypt"} {
			req := read.bytes(t, op+"_request")
			want := slices.Concat(refU16(1), o.x, o.tags)
			if op == "decrypt" {
				want = append(want, cover.bytes()...)
			}
			if !bytes.Equal(req[32:], want) || Op(req[1]) != map[string]Op{"open": OpOpen, "decrypt": OpDecrypt}[op] || req[3] != byte(mode) {
				t.Errorf("vector %d: %s request", i, op)
			}
			for k, a := range read[op+"_answers"].([]any) {
				parts := m.ringOpen(2+k, dprf.SetOf(2, 3), false, of)
				head := []byte{1, 0, 0}
				if op == "decrypt" {
					parts = m.ringDecrypt(2+k, dprf.SetOf(2, 3), false, of)
					if mode == ModeLattice {
						head = append(head, 0, 0)
					}
				}
				same(op+" answer", a, append(head, encodeParts(mode, keys, parts)...))
			}
		}
	}
	check(1, object, cover, vector(v["read"].(map[string]any)))
	for k, x := range v["moves"].([]any) {
		move := vector(x.(map[string]any))
		n := move.int("to")
		r := refCTR(move.bytes(t, "seed"), 32)
		same("r'", move["r"], r)
		o := refSplitRing(object)
		req := move.bytes(t, "request")
		count, detail := int(req[29]), req[4] == 1
		if want := slices.Concat(req[:30+count], refU16(n), refU16(1), refU16(1), o.x, o.tags, cover.bytes(), r); !bytes.Equal(req, want) || req[3] != byte(mode) {
			t.Errorf("vector %d, move %d: request", i, k)
		}
		cover = &refCover{cover.x0, r, 1, n - 1, o.x}
		next := cover.identity(keyset)
		var q dprf.Set
		for _, node := range req[30:][:count] {
			q |= dprf.SetOf(int(node))
		}
		for a, answer := range move["answers"].([]any) {
			parts := m.ringRotate(moveRules{}, mode, q.Nodes()[a], q, detail, moveOf{uint16(n - 1), string(o.x)}, moveOf{uint16(n), string(next)})
			same("answer of a rotation", answer, append([]byte{1, 0, 0}, encodeParts(mode, keys, parts)...))
		}
		moved := refRotateRing(keys[uint16(n-1)], keys[uint16(n)], object, n, r)
		same("moved object", move["object"], moved)
		after := refSplitRing(moved)
		digest := refH("tae/v1/old-header", refVar(object[:len(object)-len(o.body)]))
		token := slices.Concat([]byte("TAET\x01\x01"), []byte{byte(mode), 0, 0}, object[14:32], refU16(n), digest[:], next, refU16(3), after.tags, refXOR(o.masked, after.masked), after.opening,
			refKeyDifference(mode, keys[uint16(n-1)], keys[uint16(n)], o.x, next))
		same("token", move["token"], token)
		object = moved
		check(n, object, cover, vector(move["read"].(map[string]any)))
	}
}

// FuzzOpening parses any bytes as an opening.
func FuzzOpening(f *testing.F) {
	for _, v := range loadVectors(f, "ring") {
		f.Add(vector(v["read"].(map[string]any)).bytes(f, "opening"), uint16(1))
		for _, m := range movesOfVectors([]vector{v}) {
			f.Add(vector(m["read"].(map[string]any)).bytes(f, "opening"), uint16(m.int("to")))
		}
	}
	keyset := KeysetID(fixed("keyset")[:16])
	f.Fuzz(func(t *testing.T, b []byte, epoch uint16) {
		if len(b) < openingSize {
			return
		}
		o, err := readOpening(b, epoch)
		if err != nil {
			return
		}
		if !bytes.Equal(o.Append(nil), b[:openingSize]) {
			t.Error("not canonical")
		}
		id := Identity(refCoverOf(b[:openingSize]).identity(keyset[:]))
		if o.identity(keyset, SuiteTAE1) != id || !o.opens(keyset, SuiteTAE1, &id) {
			t.Error("another identity")
		}
		if o.Moved != (o.EpochSrc != 0) || o.EpochSrc >= max(epoch, 1) {
			t.Error("a source that cannot be")
		}
	})
}

// FuzzRingRequest gives any bytes to a server that holds two epochs: it answers, and
// serves what the model serves.
func FuzzRingRequest(f *testing.F) {
	for _, v := range loadVectors(f, "ring") {
		addSeeds(f, []vector{vector(v["read"].(map[string]any))}, "open_request")
		addSeeds(f, []vector{vector(v["read"].(map[string]any))}, "decrypt_request")
		addSeedLists(f, []vector{v}, "encrypt_requests")
		addSeeds(f, movesOfVectors([]vector{v}), "request")
	}
	addSeeds(f, loadVectors(f, "ring-seeds"), "request")
	all := fixedRing(f)
	e := serveEpochs(f, all.each[0], all.each[1])
	m := newSpanModel(f, 3, 2, spanRules{})
	f.Fuzz(func(t *testing.T, b []byte) {
		answer := e.servers[1].WithLedger(countAll).Handle(e.caller(), b)
		body, err := OpenAnswer(answer)
		var refusal *Refusal
		if err != nil && !errors.As(err, &refusal) {
			t.Errorf("an answer that cannot be read: %v", err)
		}
		if len(b) < 4 || !Mode(b[3]).Ring() || len(b) > 4000 {
			return
		}
		switch want := m.ringAnswer(e, 1, b); {
		case RequestOp(b) < OpEncrypt || RequestOp(b) > OpOpen:
		case err == nil && !bytes.Equal(body, want):
			t.Error("the model answers otherwise")
		case err != nil && want != nil && refusal.Code != CodeTooLarge:
			t.Errorf("refused, and the model answers: %v", err)
		}
	})
}

// FuzzRingAnswer is any answer of node 1 to an opening, a decryption and a rotation of an
// object: it never makes a wrong plaintext, and no wrong token where it is compared.
func FuzzRingAnswer(f *testing.F) {
	for _, v := range loadVectors(f, "ring") {
		read := vector(v["read"].(map[string]any))
		if v["mode"] == "recrypt" { // the others are too long to be stored
			addSeedLists(f, []vector{read}, "decrypt_answers")
			addSeedLists(f, movesOfVectors([]vector{v}), "answers")
		}
		addSeedLists(f, []vector{read}, "open_answers")
	}
	all := fixedRing(f)
	e := serveEpochs(f, all.each[0], all.each[1])
	e.each = all.each
	object, _, _, _ := e.each[0].fixedRingFile(f, ModeRecrypt, sequence(50), nil, fixed32("b"), fixed32("seed"))
	old := &testCluster{cert: e.each[0].cert, author: e.author, servers: e.servers}
	opened, body, err := old.openRing(object, e.all())
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, detail := range []bool{false, true} {
			q := dprf.SetOf(1, 2)
			if detail {
				q = e.all()
			}
			h, _ := header(t, object)
			add := func(r interface{ Add(int, []byte) error }, request []byte) bool {
				err := r.Add(1, b)
				var n *NodeError
				if err != nil {
					if !errors.As(err, &n) || n.Node != 1 {
						t.Errorf("got %v", err)
					}
					return false
				}
				for _, node := range (q &^ 1).Nodes() {
					if err := r.Add(node, e.servers[node].WithLedger(countAll).Handle(e.caller(), request)); err != nil {
						t.Fatal(err)
					}
				}
				return true
			}
			d, _ := NewOpening(old.cert, []*Header{h})
			if r, _ := d.Round(q, detail); add(r, r.Request()) {
				if o, err := r.Unmask(0); err == nil && !detail {
					if p, err := o.Opening(); err == nil && *p != *opened.Opening() {
						t.Error("another opening opens")
					}
				}
			}
			d, _ = NewDecryption(old.cert, []*Header{opened})
			if r, _ := d.Round(q, detail); add(r, r.Request()) {
				if o, err := r.Unmask(0); err == nil && !detail {
					if x, err := o.Ring(bytes.NewReader(body), nil, nil); err == nil {
						if m, err := io.ReadAll(x.Reader(bytes.NewReader(body))); err != nil || !bytes.Equal(m, sequence(50)) {
							t.Error("a wrong plaintext")
						}
					}
				}
			}
			rot, err := newRotation(old.cert, e.cert, []*Header{opened}, fixed32("rotation"))
			if err != nil {
				t.Fatal(err)
			}
			if r, _ := rot.Round(q, detail); add(r, r.Request()) {
				out, err := r.Finish()
				if err != nil {
					t.Fatal(err)
				}
				if detail && out[0].Err == nil {
					if _, err := e.readRing(applyLayered(t, out[0].Token, object), nil, e.all()); err != nil {
						t.Errorf("a wrong token: %v", err)
					}
				}
			}
		}
	})
}

// FuzzRingBody reads any bytes as the body of an object that was moved once, and moves
// them: it opens to the same or not at all.
func FuzzRingBody(f *testing.F) {
	e := fixedRing(f).pair(f, 2)
	var opened [5]Opened
	for _, mode := range ringModes {
		object, _, _, _ := e.each[0].fixedRingFile(f, mode, sequence(100), nil, fixed32("b"), fixed32("seed"))
		object = e.moveRing(f, e.all(), true, object)
		h, body, err := e.openRing(object, e.all())
		if err != nil {
			f.Fatal(err)
		}
		d, err := NewDecryption(e.cert, []*Header{h})
		r, err := e.runRing(d, err, e.all(), false)
		if err != nil {
			f.Fatal(err)
		}
		if opened[mode], err = r.Unmask(0); err != nil {
			f.Fatal(err)
		}
		f.Add(byte(mode), body)
		f.Add(byte(mode), body[:len(body)-1])
		f.Add(byte(mode), slices.Concat(body, body))
	}
	f.Fuzz(func(t *testing.T, mode byte, b []byte) {
		if !Mode(mode).Ring() {
			return
		}
		o := opened[mode]
		x, err := o.Ring(bytes.NewReader(b), nil, nil)
		if err != nil && !errors.Is(err, ErrAuthentication) {
			t.Errorf("got %v", err)
		}
		if err == nil {
			if m, err := io.ReadAll(x.Reader(onlyReader{bytes.NewReader(b)})); err != nil || !bytes.Equal(m, sequence(100)) {
				t.Errorf("%d bytes, %v", len(m), err)
			}
		}
		moved, err := io.ReadAll((&Token{Mode: Mode(mode), Key: o.key}).Body(bytes.NewReader(b)))
		if err == nil && len(moved) != len(b) || err != nil && !errors.Is(err, ErrRingBody) {
			t.Errorf("moved to %d bytes, %v", len(moved), err)
		}
	})
}
