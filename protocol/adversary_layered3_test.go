package protocol

import (
	"bytes"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"testing"

	"github.com/gtank/ristretto255"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/sig"
)

// exchange3 is a request to node 1, its honest response, and the round that awaits it.
type exchange3 struct {
	request, response []byte
	add               func(int, []byte) error
	valuesAt          int
	expected          *answer3
}

// exchanges returns an encryption in epoch 2, and the decryption and rotation of an object
// of epoch 1.
func (l layered3) exchanges(t testing.TB, object []byte) []exchange3 {
	c := l[1]
	e, err := newPipe(c.cert, ModeLayered, c.author, nil, fixed32("b"), fixed32("e")).VerifiedRound(c.all())
	noError3(t, err)
	h, _ := header(t, object)
	d, err := l.decryptRound(h, true)
	noError3(t, err)
	r := l.rotateRound(t, object, fixed32("r"))
	expect := func(s *signed3) *answer3 {
		a := s.expect(1)
		a.root = s.root
		a.setIDs(s.ids)
		return a
	}
	return []exchange3{
		{e.Request(1), l.ask(2, 1, e.Request(1)), e.Add, 2, expect(&e.signed3)},
		{d.Request(), l.ask(2, 1, d.Request()), d.Add, 3, &answer3{cert: d.cert, op: OpDecrypt, node: 1, request: requestHash(d.Request()), ids: [][32]byte{h.ID()}}},
		{r.Request(), l.ask(2, 1, r.Request()), r.Add, 2, expect(&r.signed3)},
	}
}

// evidence presents the honest response as evidence.
func (x exchange3) evidence(t testing.TB) *Evidence {
	a, b := *x.expected, x.response[x.valuesAt:]
	a.slots, a.positions = 3, []uint16{0}
	for range 4 {
		a.values, b = append(a.values, [32]byte(b)), b[32:]
	}
	if b = b[copy(a.proofBytes(), b):]; a.op != OpDecrypt {
		b = b[copy(a.partial[:], b):]
	}
	if copy(a.signature[:], b); !a.signed() {
		t.Fatalf("%v: the response is not signed", a.op)
	}
	return &Evidence{a}
}

func TestLayered3Blame(t *testing.T) {
	l := newLayered3(t, 2)
	convicts := func(b []byte) bool {
		e, err := ParseEvidence(b)
		if err == nil {
			_, err = e.Verify(l[0].cert.Members)
		}
		return err == nil
	}
	sign := func(a *answer3) { a.signature = sig.Sign(l[0].private[0], labelAnswer, a.digest()) }
	for _, x := range l.exchanges(t, l.encrypt(t, 1, KindFile, fixed32("a"))) {
		op, b := x.expected.op, x.evidence(t).Append(nil)
		if convicts(b) {
			t.Errorf("%v: an honest response convicts", op)
		}
		for at, step := 4, testtier.Pick(t, 29, 7); at < len(b); at += step {
			if b[at] ^= 3; convicts(b) {
				t.Errorf("%v: changing byte %d convicts", op, at)
			}
			b[at] ^= 3
		}
		sealed := x.evidence(t)
		if sealed.answer.slots = 0; convicts(sealed.Append(nil)) {
			t.Errorf("%v: a layered response convicts as a sealed one", op)
		}
		if sign(&sealed.answer); !convicts(sealed.Append(nil)) {
			t.Errorf("%v: control: a signature that is valid for both modes", op)
		}
		for slot := range 4 {
			a, response := x.evidence(t).answer, bytes.Clone(x.response)
			a.values[slot] = a.values[(slot+1)%4]
			sign(&a)
			copy(response[x.valuesAt+32*slot:], a.values[slot][:])
			copy(response[len(response)-sig.Size:], a.signature[:])
			if lie, ok := errors.AsType[*LieError](x.add(1, response)); !ok || lie.Evidence == nil || !convicts(lie.Evidence.Append(nil)) {
				t.Errorf("%v: an invalid value %d does not convict", op, slot)
			}
		}
		noError3(t, x.add(1, x.response))
	}
}

func TestLayered3Refusals(t *testing.T) {
	l := newLayered3(t, 2)
	object := l.encrypt(t, 1, KindFile, fixed32("a"))
	list := l.exchanges(t, object)
	for i, size := range []int{32, 80, 112} {
		req := list[i].request
		two := slices.Concat(req, req[len(req)-size:])
		two[len(req)-size-1] = 2
		two[len(req)] ^= 1
		if _, err := OpenAnswer(l.ask(2, 1, two)); err == nil {
			t.Errorf("%v: two objects are served", RequestOp(req))
		}
	}
	x, signature := object[32:64], object[64:maskedAt3]
	sealed := ref3Sign(l[0].g[0], ref3Signed(object[14:30], 1, 1, ref3Leaf(x)))
	for _, e := range list[1:] {
		if Code(l.ask(2, 1, bytes.Replace(e.request, signature, sealed, 1))[e.valuesAt-1]) != CodeBadProof {
			t.Errorf("%v: a sealed signature serves a layered object", e.expected.op)
		}
	}
	good, err := l[0].cert.verifyProofs([]item3{{id: Identity(x), count: 1, proof: signature}, {id: Identity(x), count: 1, proof: sealed}}, nil)
	if err != nil || good[0] || !good[1] {
		t.Errorf("as a sealed object: %v, %v", good, err)
	}
}

func TestLayered3Tampering(t *testing.T) {
	l := newLayered3(t, 2)
	fresh := l.encrypt(t, 1, KindFile, fixed32("a"))
	rotated, _ := l.rotate(t, l.encrypt(t, 1, KindPipe, fixed32("p")), fixed32("r"))
	for _, object := range [][]byte{fresh, rotated} {
		for bit, step := 0, testtier.Pick(t, 53, 7); bit < 8*len(object); bit += step {
			b := bytes.Clone(object)
			b[bit/8] ^= 1 << (bit % 8)
			if _, err := l.decrypt(b); err == nil {
				t.Errorf("bit %d is not authenticated", bit)
			}
		}
	}
	_, token := l.rotate(t, fresh, fixed32("r"))
	for at := maskedAt3; at < bodyAt3; at += 32 {
		b := bytes.Clone(fresh)
		b[at+31] |= 0x80
		h, _ := header(t, b)
		token.Old = h.Digest()
		_, _, applied := token.Apply(h)
		if _, err := l.decrypt(b); !errors.Is(err, ErrAuthentication) || !errors.Is(applied, ErrAuthentication) {
			t.Errorf("non-canonical element at %d: %v, %v", at, err, applied)
		}
	}
	copy(fresh[bodyAt3-32:bodyAt3], fresh[maskedAt3:])
	if _, err := l.decrypt(fresh); !errors.Is(err, ErrAuthentication) {
		t.Errorf("another pad: %v", err)
	}
	if !ref3OpensLayered(refRules{noPads: true}, fresh, ref3Unmask(l[0], fresh)) {
		t.Error("control: a reader that does not compare pads")
	}
}

// A pad cannot be passed off as the base, and a body commits to its base.
func TestLayered3Base(t *testing.T) {
	l := newLayered3(t, 1)
	h, body := header(t, l.encrypt(t, 1, KindFile, fixed32("a")))
	opened := func(m [32]byte) *Opened {
		return &Opened{h: h, secret: m, slots: [][32]byte{layerPad3(&m, 1), layerPad3(&m, 2), layerPad3(&m, 3)}}
	}
	draw := func(seed *[32]byte, born uint16) [32]byte { return encodeElement(drawLayerSecret(seed, born)) }
	own, other := draw(fixed32("a"), 1), draw(fixed32("o"), 1)
	if !opened(own).FitsStream(body[:96]) || opened(other).FitsStream(body[:96]) {
		t.Error("the commitment does not single out the secret")
	}
	accepts := func(top, base [32]byte) bool {
		_, err := readLayers(h, &top, append([][32]byte{base}, opened(base).slots[:2]...))
		return err == nil
	}
	if accepts(own, layerPad3(&own, 1)) || accepts(draw(fixed32("a"), 2), other) {
		t.Error("a pad as the base, or a top layer of another epoch, is accepted")
	}
	if !accepts(own, other) {
		t.Error("control: an independent base")
	}
}

// The old key and the old header do not open a rotated body. With the token they do.
func TestLayered3PostCompromise(t *testing.T) {
	l := newLayered3(t, 2)
	object := l.encrypt(t, 1, KindFile, fixed32("a"))
	rotated, token := l.rotate(t, object, fixed32("r"))
	lax, old := refRules{noBorn: true, noX0: true, noPads: true, noCommitment: true}, ref3Unmask(l[0], object)
	if ref3OpensLayered(lax, rotated, old) || ref3OpensLayered(lax, rotated, ref3Unmask(l[0], rotated)) {
		t.Error("the old key opens the rotated object")
	}
	body := rotated[bodyAt3:]
	copy(body, refXOR(body, refCTR(token.Layer[:], len(body))))
	if !ref3OpensLayered(lax, rotated, old) {
		t.Error("control: the old key and the token")
	}
}

// A known limit (docs/spec.md section 8.10): a rotate request is not bound to its sender.
func TestLayered3RepeatedRequest(t *testing.T) {
	l := newLayered3(t, 2)
	object := l.encrypt(t, 1, KindFile, fixed32("a"))
	_, token := l.rotate(t, object, fixed32("r"))
	r, other := l.rotateRound(t, object, fixed32("r")), Caller{Key: ClientKey(*fixed32("another rotator"))}
	for _, node := range []int{1, 2} {
		noError3(t, r.Add(node, l[1].servers[node].Handle(other, r.Request())))
	}
	if got, want := r.Tokens()[0].Append(nil), token.Append(nil); !bytes.Equal(got, want) {
		t.Errorf("the responses to another client give the token %x, want %x", got, want)
	}
}

// A known limit (docs/spec.md section 6.5): a rotation drops the last slot unread.
func TestLayered3ChangedLastSlot(t *testing.T) {
	l := newLayered3(t, 2)
	object := l.encrypt(t, 1, KindFile, fixed32("a"))
	copy(object[bodyAt3-32:bodyAt3], object[maskedAt3:])
	if _, err := l.decrypt(object); !errors.Is(err, ErrAuthentication) {
		t.Errorf("before the rotation: got %v, want %v", err, ErrAuthentication)
	}
	rotated, _ := l.rotate(t, object, fixed32("r"))
	if got, err := l.decrypt(rotated); err != nil || got != plain3 {
		t.Errorf("after the rotation: got %q, %v, want %q", got, err, plain3)
	}
}

func TestLayered3Age(t *testing.T) {
	if testing.Short() {
		t.Skip("too slow with the race detector")
	}
	l := newLayered3(t, 3)
	var seen, bare [2][][]byte
	for i := range 60 {
		rotated, _ := l.rotate(t, l.encrypt(t, 1, KindFile, fixed32("a %d", i)), fixed32("r %d", i))
		for age, object := range [][]byte{l.encrypt(t, 2, KindFile, fixed32("f %d", i)), rotated} {
			_, token := l.rotate(t, object, fixed32("t %d %d", i, age))
			seen[age], bare[age] = append(seen[age], token.Append(object)), append(bare[age], ref3Unmask(l[1], object)[1])
		}
	}
	if right := classify(seen[0], seen[1]); right < 0.3 || right > 0.7 {
		t.Errorf("the age is guessed with %.2f", right)
	}
	if right := classify(bare[0], bare[1]); right < 0.8 {
		t.Errorf("control: an unmasked slot reveals the age with %.2f", right)
	}
}

// A slotTerm is a multiple of Y_i(x) in one epoch. A node's value is a sum of them.
type slotTerm struct {
	factor int64
	epoch  int
	input  []byte
}

// slotModel says what a node returns, with the named rule switched off.
type slotModel string

func (off slotModel) masks(epoch int, x []byte) (values [][]slotTerm) {
	for i := range 4 {
		if off == "an input per slot" {
			i = 0
		}
		if off == "a key per epoch" {
			epoch = 1
		}
		values = append(values, []slotTerm{{1, epoch, ref3Input(x, i)}})
	}
	return values
}

func (off slotModel) rotate(keyset []byte, from, to int, x, w []byte) (next []byte, values [][]slotTerm) {
	id := refH("tae/v1/rot-id", keyset, []byte{3}, refU16(from), x, w)
	switch next = id[:]; off {
	case "one parent":
		next = fixed("%x", w)
	case "derived identity":
		next = w
	case "new identity":
		next = x
	}
	old, values := off.masks(from, x), off.masks(to, next)
	if off == "differences only" {
		return next, append(values, old...)
	}
	for i, v := range old[:3] {
		values[i+1] = append(values[i+1], slotTerm{-1, v[0].epoch, v[0].input})
	}
	return next, values
}

func slotForm(value []slotTerm, node, th int) form3 {
	f := form3{}
	for _, term := range value {
		for name, x := range form(fmt.Sprint(term.epoch), string(term.input), node, th) {
			f[name] = x.Mod(x.Mul(x, big.NewInt(term.factor)), ref3Q)
		}
	}
	return f
}

// reachesVictim plays an attacker with t-1 nodes, all keys of epoch 1 of 3, and the rights
// to encrypt and rotate.
func (off slotModel) reachesVictim(th int) bool {
	victim2, victim3, own, w := fixed("victim 2"), fixed("victim 3"), fixed("own"), fixed("w")
	rotated, _ := off.rotate(nil, 2, 3, victim2, w)
	// Replaying w' gives Y_0 of the rotated object, which hides only the new layer's secret.
	forbidden := slices.Concat(off.masks(2, victim2), off.masks(3, victim3), off.masks(3, rotated)[1:])
	served := slices.Concat(off.masks(2, own), off.masks(3, own))
	for _, x := range [][]byte{victim2, victim3, rotated, own} {
		served = append(served, off.masks(1, x)...)
		for _, chosen := range [][]byte{w, victim3} {
			for _, epochs := range [][2]int{{1, 2}, {1, 3}, {2, 3}} {
				_, values := off.rotate(nil, epochs[0], epochs[1], x, chosen)
				served = append(served, values...)
			}
		}
	}
	var known []form3
	for _, value := range served {
		for node := 1; node <= th; node++ { // t values determine those of all nodes
			known = append(known, slotForm(value, node, th))
		}
	}
	for _, term := range slices.Concat(slices.Concat(served, forbidden)...) {
		for node := 1; node < th; node++ {
			known = append(known, slotForm([]slotTerm{term}, node, th))
		}
	}
	return slices.ContainsFunc(forbidden, func(v []slotTerm) bool { return inSpan3(known, slotForm(v, 0, th)) })
}

func TestLayered3Span(t *testing.T) {
	for th := 2; th <= testtier.Pick(t, 2, 4); th++ {
		for _, off := range []slotModel{"", "an input per slot", "a key per epoch", "one parent", "derived identity", "new identity", "differences only"} {
			if got := off.reachesVictim(th); got != (off != "") {
				t.Errorf("t = %d without rule %q: victim reached: %v", th, off, got)
			}
		}
	}
	// The model agrees with the server.
	l := newLayered3(t, 2)
	for _, x := range l.exchanges(t, l.encrypt(t, 1, KindFile, fixed32("a"))) {
		a := x.evidence(t).answer
		values := slotModel("").masks(int(a.cert.Epoch), a.ids[0][:])
		if a.op == OpRotate {
			_, values = slotModel("").rotate(a.cert.Keyset[:], 1, 2, a.ids[0][:], x.request[len(x.request)-32:])
		}
		for i, value := range values {
			sum := ristretto255.NewElement()
			for _, term := range value {
				k := new(big.Int).Mul(ref3Own(l[term.epoch-1].share(1), 3), big.NewInt(term.factor))
				sum.Add(sum, ref3Mul(k.Mod(k, ref3Q), ref3Hash(term.input)))
			}
			if [dprf.ElementSize]byte(sum.Encode(nil)) != a.values[i] {
				t.Errorf("%v: value %d differs from the model", a.op, i)
			}
		}
	}
}
