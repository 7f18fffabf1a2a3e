package protocol

import (
	"bytes"
	"fmt"
	"math/bits"
	mrand "math/rand/v2"
	"slices"
	"testing"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/testing/testtier"
)

// The span check of the ring modes. Masks and tags are variables over GF(2), as in the
// other modes. Shares of body keys are variables over a large prime field, with signs: the
// two groups, and a check over GF(2) would miss what needs a division by two.

// A ringVar is a share of a body key with a sign.
type ringVar struct {
	spanVar
	minus bool
}

type ringSum []ringVar

// fieldSpan is a set of known sums over the field of 2^61 - 1 elements, in echelon form.
type fieldSpan struct {
	index map[spanVar]int
	rows  map[int]map[int]uint64 // by pivot, which is 1
}

const fieldPrime = 1<<61 - 1

func fieldMul(a, b uint64) uint64 {
	hi, lo := bits.Mul64(a, b)
	_, r := bits.Div64(hi%fieldPrime, lo, fieldPrime)
	return r
}

func fieldInverse(a uint64) uint64 {
	r := uint64(1)
	for e := uint64(fieldPrime - 2); e > 0; e >>= 1 {
		if e&1 == 1 {
			r = fieldMul(r, a)
		}
		a = fieldMul(a, a)
	}
	return r
}

func newFieldSpan() *fieldSpan {
	return &fieldSpan{map[spanVar]int{}, map[int]map[int]uint64{}}
}

func (s *fieldSpan) row(sum ringSum) map[int]uint64 {
	row := map[int]uint64{}
	for _, v := range sum {
		i, ok := s.index[v.spanVar]
		if !ok {
			i = len(s.index)
			s.index[v.spanVar] = i
		}
		c := uint64(1)
		if v.minus {
			c = fieldPrime - 1
		}
		if row[i] = (row[i] + c) % fieldPrime; row[i] == 0 {
			delete(row, i)
		}
	}
	for {
		pivot := -1
		for i := range row {
			if s.rows[i] != nil {
				pivot = max(pivot, i)
			}
		}
		if pivot < 0 {
			return row
		}
		c := fieldPrime - row[pivot]
		for i, x := range s.rows[pivot] {
			if row[i] = (row[i] + fieldMul(c, x)) % fieldPrime; row[i] == 0 {
				delete(row, i)
			}
		}
	}
}

func (s *fieldSpan) has(sum ringSum) bool { return len(s.row(sum)) == 0 }

// add reports whether the sum was new. The pivot of a row is its highest variable, so a
// reduction ends.
func (s *fieldSpan) add(sum ringSum) bool {
	row := s.row(sum)
	if len(row) == 0 {
		return false
	}
	pivot := -1
	for i := range row {
		pivot = max(pivot, i)
	}
	c := fieldInverse(row[pivot])
	for i := range row {
		row[i] = fieldMul(row[i], c)
	}
	s.rows[pivot] = row
	return true
}

// A ringPart is one thing that a node answers: a sum of 16 bytes, or a body key's.
type ringPart struct {
	xor  spanSum
	ring ringSum
}

// ringItem is the answer of the model to one item: the values of the keys, each key in
// detail or all in one, then tags. What is answered of id and, in a rotation, of next is
// told by labels; a nil one is not answered.
func (m *spanModel) ringItem(node int, q dprf.Set, detail bool, values func(keys []int) []ringPart, tags func(key int) spanVar) (out []ringPart) {
	keys := m.keys(node, q, detail)
	if detail {
		for i := range keys {
			out = append(out, values(keys[i:i+1])...)
		}
	} else {
		out = values(keys)
	}
	for _, k := range keys {
		if tags != nil {
			out = append(out, ringPart{xor: spanSum{tags(k)}})
		}
	}
	return out
}

// halves are both halves of a mask, summed over keys and over (epoch, identity) pairs.
func (m *spanModel) halves(label string, keys []int, of ...moveOf) (out []ringPart) {
	for half := range 2 {
		var s spanSum
		for _, o := range of {
			for _, k := range keys {
				s = append(s, m.v(o.epoch, k, fmt.Sprintf("%s%d", label, half), o.id))
			}
		}
		out = append(out, ringPart{xor: s})
	}
	return out
}

// moveOf is an identity in an epoch.
type moveOf struct {
	epoch uint16
	id    string
}

func (m *spanModel) rots(keys []int, of moveOf) (out []ringPart) {
	for i := range 4 {
		out = append(out, m.halves(fmt.Sprintf("rot%d/", i), keys, of)...)
	}
	return out
}

// key is the body key of next, less that of the others.
func (m *spanModel) key(keys []int, next moveOf, less ...moveOf) ringPart {
	var s ringSum
	for _, k := range keys {
		s = append(s, ringVar{m.v(next.epoch, k, "ring", next.id), false})
		for _, o := range less {
			s = append(s, ringVar{m.v(o.epoch, k, "ring", o.id), true})
		}
	}
	return ringPart{ring: s}
}

func (m *spanModel) ringTag(mode Mode, of moveOf) func(int) spanVar {
	return func(k int) spanVar { return m.v(of.epoch, k, fmt.Sprintf("tag%d", mode), of.id) }
}

func (m *spanModel) ringEncrypt(mode Mode, node int, q dprf.Set, detail bool, of moveOf) []ringPart {
	return m.ringItem(node, q, detail, func(keys []int) []ringPart {
		return slices.Concat(m.halves("dec", keys, of), m.rots(keys, of), []ringPart{m.key(keys, of)})
	}, m.ringTag(mode, of))
}

func (m *spanModel) ringOpen(node int, q dprf.Set, detail bool, of moveOf) []ringPart {
	return m.ringItem(node, q, detail, func(keys []int) []ringPart { return m.rots(keys, of) }, nil)
}

func (m *spanModel) ringDecrypt(node int, q dprf.Set, detail bool, of moveOf) []ringPart {
	return m.ringItem(node, q, detail, func(keys []int) []ringPart {
		return append(m.halves("dec", keys, of), m.key(keys, of))
	}, nil)
}

func (m *spanModel) ringRotate(off moveRules, mode Mode, node int, q dprf.Set, detail bool, of, next moveOf) []ringPart {
	return m.ringItem(node, q, detail, func(keys []int) []ringPart {
		if off.twoValues {
			return slices.Concat(m.halves("dec", keys, of), m.halves("dec", keys, next), m.rots(keys, next), []ringPart{m.key(keys, of), m.key(keys, next)})
		}
		return slices.Concat(m.halves("dec", keys, of, next), m.rots(keys, next), []ringPart{m.key(keys, next, of)})
	}, m.ringTag(mode, next))
}

// encodeParts evaluates parts with real keys, per epoch.
func encodeParts(mode Mode, keys map[uint16][][]byte, parts []ringPart) (out []byte) {
	for _, p := range parts {
		if p.ring == nil {
			out = append(out, evaluateIn(keys, []spanSum{p.xor})...)
			continue
		}
		sum := newRingKey(mode)
		for _, v := range p.ring {
			refAddKey(sum, keys[v.epoch][v.key], []byte(v.id), v.minus)
		}
		out = sum.Append(out)
	}
	return out
}

// ringAnswer is the whole answer of the model to a request on objects of a ring mode, or
// nil for a refusal.
func (m *spanModel) ringAnswer(e *epochs, node int, req []byte) []byte {
	t, rest, err := readTarget(req)
	active := e.cert.Epoch
	if err != nil || t.op < OpEncrypt || t.op > OpOpen || t.keyset != e.cert.Keyset || t.suite != SuiteTAE1 || t.mode != ModeLattice && t.mode != ModeRecrypt || t.epoch < 1 || t.epoch > active || t.attempt != 1 || t.generation != 0 ||
		!t.quorum.Has(node) || m.layout.CheckQuorum(t.quorum) != nil || t.op == OpEncrypt && t.epoch != active || t.op == OpRotate && (t.epoch == active || t.toEpoch != active || t.toAttempt != 1) {
		return nil
	}
	keys := map[uint16][][]byte{}
	for _, c := range e.each {
		keys[c.cert.Epoch] = c.rawKeys()
	}
	keyset, tagLen := e.cert.Keyset[:], 16*m.layout.Keys()
	if t.op == OpEncrypt {
		r, err := readEncrypt(rest, e.cert.N, t.mode)
		if err != nil || !r.checkOpening(nil, node) {
			return nil
		}
		hash := openingsHash(r.commitments)
		ctx := (&refSession{keyset, 1, e.author.Key[:], hash[:]}).context()
		var out []byte
		for i := range r.items {
			w := r.w[64*i:][:64]
			x := (&refCover{refX(ctx, w[:32]), w[32:], 0, 0, make([]byte, 32)}).identity(keyset)
			out = append(out, encodeParts(t.mode, keys, m.ringEncrypt(t.mode, node, t.quorum, t.detail, moveOf{t.epoch, string(x)}))...)
		}
		return out
	}
	size := 32 + tagLen
	switch t.op {
	case OpDecrypt:
		size += 99
	case OpRotate:
		size += 99 + 32
	}
	if len(rest) < 2+size || len(rest) != 2+size*(int(rest[0])<<8+int(rest[1])) {
		return nil
	}
	var codes, left, out []byte
	for items := rest[2:]; len(items) > 0; items = items[size:] {
		x, tags := items[:32], items[32:32+tagLen]
		of, good := moveOf{t.epoch, string(x)}, true
		var next moveOf
		if t.op != OpOpen {
			c := refCoverOf(items[32+tagLen:])
			if c.flag > 1 || c.flag == 0 && (c.epochSrc != 0 || !bytes.Equal(c.xSrc, make([]byte, 32))) || c.flag == 1 && (c.epochSrc < 1 || c.epochSrc >= int(t.epoch)) {
				return nil
			}
			good = bytes.Equal(c.identity(keyset), x)
			if t.op == OpRotate {
				child := (&refCover{c.x0, items[size-32 : size], 1, int(t.epoch), x}).identity(keyset)
				next = moveOf{t.toEpoch, string(child)}
			}
		}
		for _, k := range m.layout.HeldBy(node) {
			good = good && bytes.Equal(tags[16*k:][:16], refTag(keys[t.epoch][k], int(t.mode), x))
		}
		var parts []ringPart
		switch t.op {
		case OpOpen:
			parts = m.ringOpen(node, t.quorum, t.detail, of)
		case OpDecrypt:
			parts = m.ringDecrypt(node, t.quorum, t.detail, of)
		default:
			parts = m.ringRotate(moveRules{}, t.mode, node, t.quorum, t.detail, of, next)
		}
		value, code := encodeParts(t.mode, keys, parts), byte(CodeOK)
		if req[4]&4 != 0 {
			if t.op != OpDecrypt || t.mode != ModeLattice || !t.detail {
				return nil
			}
			value = refSeeds(keys[t.epoch], m.layout.HeldBy(node), x)
		}
		if !good {
			clear(value)
			code = byte(CodeBadProof)
		}
		codes, out = append(codes, code), append(out, value...)
		if t.op == OpDecrypt && t.mode == ModeLattice {
			left = append(left, 0, 0)
		}
	}
	return slices.Concat(codes, left, out)
}

// The model of the ring modes agrees with the server byte for byte, on requests that are
// served and on such as are refused.
func TestRingModelIsServer(t *testing.T) {
	rounds := 300
	if testing.Short() {
		rounds = 100
	}
	r := mrand.New(mrand.NewPCG(5, 6))
	served, refused, items := map[Op]int{}, 0, map[byte]int{}
	for _, p := range []dprf.Params{{N: 3, T: 2}, {N: 4, T: 3}} {
		e := ringCluster(t, p.N, p.T).later(t, 3)
		m := newSpanModel(t, p.N, p.T, spanRules{})
		for range rounds {
			node := 1 + r.IntN(p.N)
			req := e.randomRing(r, node)
			real, model := e.servers[node].WithLedger(countAll).Handle(e.caller(), req), m.ringAnswer(e, node, req)
			if real[1] != 0 {
				refused++
				if model != nil {
					t.Fatalf("n=%d t=%d: refused with code %d, the model answers", p.N, p.T, real[1])
				}
				continue
			}
			if Mode(req[3]).Ring() {
				served[RequestOp(req)]++
				items[real[2]]++
				if !bytes.Equal(real[2:], model) {
					t.Fatalf("n=%d t=%d: the model answers otherwise: %x", p.N, p.T, req[:40])
				}
			}
		}
	}
	if len(served) != 4 || refused < rounds/6 || items[0] < rounds/4 || items[byte(CodeBadProof)] < rounds/8 {
		t.Errorf("%v served, %d refused, items %v: the requests do not cover all", served, refused, items)
	}
}

// randomRing is a request of a ring mode that is right, or wrong in a random place.
func (e *epochs) randomRing(r *mrand.Rand, node int) []byte {
	q := dprf.SetOf(node)
	for q.Size() < e.cert.T || r.IntN(3) == 0 && q != e.all() {
		q |= dprf.SetOf(1 + r.IntN(e.cert.N))
	}
	op, mode := []Op{OpEncrypt, OpDecrypt, OpRotate, OpOpen}[r.IntN(4)], 3+r.IntN(2)
	from := e.each[r.IntN(3)]
	switch op {
	case OpEncrypt:
		from = e.each[2]
	case OpRotate:
		from = e.each[r.IntN(2)]
	}
	t := targetOf(from.cert, op, q, r.IntN(2) == 0)
	t.mode, t.toEpoch, t.toAttempt = Mode(mode), e.cert.Epoch, e.cert.Attempt
	count := 1 + r.IntN(2)
	b := t.append(nil)
	if op == OpEncrypt {
		s, commitments, _ := refOpenings(random(32), e.cert.N)
		b = slices.Concat(b, []byte{byte(e.cert.N)}, bytes.Join(commitments, nil), s[node-1], refU16(count), random(64*count))
	} else {
		b = append(b, refU16(count)...)
	}
	for range count {
		if op == OpEncrypt {
			break
		}
		c := &refCover{random(32), random(32), 0, 0, make([]byte, 32)}
		if from.cert.Epoch > 1 && r.IntN(2) == 0 {
			c.flag, c.epochSrc, c.xSrc = 1, 1, random(32)
		}
		x := c.identity(e.cert.Keyset[:])
		tags := refTags(from.rawKeys(), mode, x)
		switch r.IntN(6) {
		case 0:
			tags[r.IntN(len(tags))] ^= 1
		case 1:
			c.r[0] ^= 1
		}
		b = slices.Concat(b, x, tags)
		if op != OpOpen {
			b = append(b, c.bytes()...)
		}
		if op == OpRotate {
			b = append(b, random(32)...)
		}
	}
	if r.IntN(3) == 0 {
		b[r.IntN(min(len(b), 60))] ^= byte(1 << r.IntN(8))
	}
	return b
}

// ringRules are rules that controls switch off, beside those of all rotations.
type ringRules struct {
	moveRules
	freeX0 bool // an encrypt request names its first identity
}

// ringGame is one attacker: corrupt nodes in all epochs, all keys of epoch 1, and rights
// at honest nodes. It is taken to know every opening, which is more than it does.
type ringGame struct {
	*spanModel
	off                      ringRules
	corrupt                  dprf.Set
	encrypt, decrypt, rotate bool
	granted                  string // the identity of an object grant, if any
	bits                     *span
	field                    *fieldSpan
	ids                      []string
}

// child is the identity that a move makes; every r' is known, so it is left out.
func (g *ringGame) child(epoch uint16, id string) string {
	switch {
	case g.off.keepID:
		return id
	case g.off.noEpoch:
		return "c(" + id + ")"
	case g.off.noParent:
		return fmt.Sprintf("c%d", epoch)
	}
	return fmt.Sprintf("c%d(%s)", epoch, id)
}

// learn adds what honest nodes answer; the second halves of masks and all but one of the
// masks of an opening behave as the first.
func (g *ringGame) learn(parts []ringPart) (changed bool) {
	for _, p := range parts {
		switch {
		case p.ring != nil:
			changed = g.field.add(p.ring) || changed
		case p.xor[0].label == "dec1" || p.xor[0].label[0] == 'r' && p.xor[0].label != "rot0/0":
		default:
			changed = g.bits.add(p.xor) || changed
		}
	}
	return changed
}

func (g *ringGame) collect() {
	g.ids = slices.Clone(moveBases)
	for epoch := uint16(1); epoch <= 2; epoch++ {
		for _, id := range slices.Clone(g.ids) {
			g.ids = append(g.ids, g.child(epoch, id))
		}
	}
	slices.Sort(g.ids)
	g.ids = slices.Compact(g.ids)
	for k := range g.layout.Keys() {
		for epoch := uint16(1); epoch <= 3; epoch++ {
			if epoch > 1 && g.layout.Set(k)&g.corrupt == 0 {
				continue
			}
			for _, id := range g.ids {
				for _, label := range []string{"dec0", "rot0/0", "tag3"} {
					g.bits.add(spanSum{g.v(epoch, k, label, id)})
				}
				g.field.add(ringSum{{g.v(epoch, k, "ring", id), false}})
			}
		}
		// The victim's objects: two fresh, one moved by its owner.
		for _, of := range []moveOf{{2, "victim2"}, {3, "victim3"}, {3, g.child(2, "victim2")}} {
			g.bits.add(spanSum{g.v(of.epoch, k, "tag3", of.id)})
		}
	}
	for changed := true; changed; {
		changed = false
		quorums(g.layout.N, g.layout.T, func(q dprf.Set) {
			for _, node := range (q &^ g.corrupt).Nodes() {
				for _, detail := range []bool{false, true} {
					changed = g.ask(node, q, detail) || changed
				}
			}
		})
	}
}

func (g *ringGame) proven(node int, of moveOf) bool {
	return g.off.noTags || !slices.ContainsFunc(g.layout.HeldBy(node), func(k int) bool { return !g.bits.has(spanSum{g.v(of.epoch, k, "tag3", of.id)}) })
}

func (g *ringGame) ask(node int, q dprf.Set, detail bool) (changed bool) {
	learn := func(parts []ringPart) { changed = g.learn(parts) || changed }
	for epoch := uint16(1); epoch <= 3; epoch++ {
		for _, id := range []string{"own", "victim2", "victim3"} {
			if g.encrypt && (id == "own" || g.off.freeX0) {
				learn(g.ringEncrypt(ModeLattice, node, q, detail, moveOf{epoch, id}))
			}
		}
		for _, id := range g.ids {
			of := moveOf{epoch, id}
			if !g.proven(node, of) {
				continue
			}
			if g.decrypt || id == g.granted || g.rotate {
				learn(g.ringOpen(node, q, detail, of))
			}
			if g.decrypt || id == g.granted || g.off.oneRight && g.rotate {
				learn(g.ringDecrypt(node, q, detail, of))
			}
			for to := uint16(1); g.rotate && to <= 3; to++ {
				if to == epoch || to < epoch && !g.off.backward {
					continue
				}
				next := []string{g.child(epoch, id)}
				if g.off.fromRequest {
					next = []string{"own", "victim2", "victim3"}
				}
				for _, n := range next {
					learn(g.ringRotate(g.off.moveRules, ModeLattice, node, q, detail, of, moveOf{to, n}))
				}
			}
		}
	}
	return changed
}

// reads reports whether the attacker knows the body key of an identity, and unmasks
// whether the mask of its secret.
func (g *ringGame) reads(of moveOf) bool { return g.field.has(g.key(g.allKeys(), of).ring) }
func (g *ringGame) unmasks(of moveOf) bool {
	return g.bits.has(g.halves("dec", g.allKeys(), of)[0].xor)
}

func (g *ringGame) allKeys() (keys []int) {
	for k := range g.layout.Keys() {
		keys = append(keys, k)
	}
	return keys
}

// won names what the attacker must not have and has.
func (g *ringGame) won() (won []string) {
	forbidden := []moveOf{{2, "invented"}, {3, "invented"}}
	if !g.decrypt {
		forbidden = append(forbidden, moveOf{2, "victim2"}, moveOf{3, g.child(2, "victim2")}, moveOf{3, "victim3"})
	}
	for _, of := range forbidden {
		if g.reads(of) || g.unmasks(of) {
			won = append(won, fmt.Sprint(of))
		}
	}
	for k := range g.layout.Keys() {
		if g.layout.Set(k)&g.corrupt == 0 && g.bits.has(spanSum{g.v(3, k, "tag3", "invented")}) {
			won = append(won, fmt.Sprint("a tag that nobody made, key ", k))
		}
	}
	return won
}

// forRing plays with every attacker until f returns false.
func forRing(m *spanModel, off ringRules, f func(g *ringGame) bool) {
	more := true
	for size := range m.layout.T {
		quorums(m.layout.N, size, func(corrupt dprf.Set) {
			for rights := 7; rights >= 0 && more; rights-- {
				g := &ringGame{spanModel: m, off: off, corrupt: corrupt, encrypt: rights&1 != 0, decrypt: rights&2 != 0, rotate: rights&4 != 0, bits: newSpan(), field: newFieldSpan()}
				g.collect()
				more = f(g)
			}
		})
	}
}

// Nothing that up to t-1 nodes, all keys of a retired epoch, and clients with any rights
// can ask for in three epochs gives a forbidden body key, mask or tag.
func TestGameRingSpan(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	skipUnderRace(t)
	for _, p := range rotationSpanSizes(t) {
		opened := false
		forRing(newSpanModel(t, p.N, p.T, spanRules{}), ringRules{}, func(g *ringGame) bool {
			if won := g.won(); won != nil {
				t.Errorf("n=%d t=%d, corrupt %v, encrypt %v, decrypt %v, rotate %v: %v", p.N, p.T, g.corrupt, g.encrypt, g.decrypt, g.rotate, won)
			}
			opened = opened || g.decrypt && g.reads(moveOf{2, "victim2"}) && g.unmasks(moveOf{2, "victim2"})
			// As documented: what lived in the stolen epoch can be opened wherever it was moved.
			if g.rotate && !g.reads(moveOf{3, "c1(invented)"}) || !g.rotate && !g.decrypt && g.reads(moveOf{3, "c1(invented)"}) {
				t.Errorf("n=%d t=%d: an object of the stolen epoch, rotate %v", p.N, p.T, g.rotate)
			}
			return true
		})
		if !opened {
			t.Errorf("n=%d t=%d: the right to decrypt gives nothing", p.N, p.T)
		}
	}
}

// Each rule, switched off, puts something forbidden into some attacker's span.
func TestGameRingSpanControls(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	skipUnderRace(t)
	for name, off := range map[string]ringRules{
		"x_0 taken from an encrypt request":       {freeX0: true},
		"an object keeps its identity":            {moveRules: moveRules{keepID: true}},
		"the new identity taken from the request": {moveRules: moveRules{fromRequest: true}},
		"the source epoch not hashed":             {moveRules: moveRules{noEpoch: true}},
		"the source identity not hashed":          {moveRules: moveRules{noParent: true}},
		"two values instead of a difference":      {moveRules: moveRules{twoValues: true}},
		"the old proof not verified":              {moveRules: moveRules{noTags: true}},
		"one right for rotate and decrypt":        {moveRules: moveRules{oneRight: true}},
		"objects move backward":                   {moveRules: moveRules{backward: true}},
	} {
		won := map[string]bool{}
		forRing(newSpanModel(t, 3, 2, spanRules{}), off, func(g *ringGame) bool {
			for _, w := range g.won() {
				won[w] = true
			}
			return len(won) == 0
		})
		if len(won) == 0 {
			t.Errorf("%s: no attack", name)
		}
	}
	// The field matters: over GF(2) half of a sum cannot be taken.
	f, a, b := newFieldSpan(), spanVar{1, 0, "ring", "a"}, spanVar{1, 0, "ring", "b"}
	f.add(ringSum{{a, false}, {b, false}})
	f.add(ringSum{{a, false}, {b, true}})
	if !f.has(ringSum{{a, false}}) {
		t.Error("the span is not that of a field")
	}
}
