package protocol

import (
	"bytes"
	"fmt"
	mrand "math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/testing/testtier"
)

// The span check of rotations. Epochs are 1, stolen with all its keys, 2 and 3, each
// active in its time: what honest nodes answered then is still known. Identities are
// names: a base identity, or "m2(x0|parent)", which a move from epoch 2 makes.

// moveRules are rules of rotations that controls switch off.
type moveRules struct {
	keepID      bool // an object keeps its identity
	fromRequest bool // the node takes the new identity from the request
	noEpoch     bool // the source epoch is not hashed
	noParent    bool // the source identity is not hashed
	twoValues   bool // old and new value are answered, not their difference
	noTags      bool // the old proof is not verified
	oneRight    bool // whoever may rotate may decrypt
	backward    bool // objects move backward as well
}

// moveID is one identity with the x_0 that objects with it name.
type moveID struct{ x0, id string }

// child is the identity of what a move from epoch makes.
func (off moveRules) child(epoch uint16, m moveID, slots int) moveID {
	switch {
	case off.keepID:
		return m
	case slots > 0: // all moves commit to one w', which t-1 nodes and so the attacker know
		id := fmt.Sprintf("r%d(%s|w)", epoch, m.id)
		if off.noEpoch {
			id = fmt.Sprintf("r(%s|w)", m.id)
		}
		if off.noParent {
			id = fmt.Sprintf("r%d(w)", epoch)
		}
		return moveID{id, id}
	case off.noEpoch:
		return moveID{m.x0, fmt.Sprintf("m(%s|%s)", m.x0, m.id)}
	case off.noParent:
		return moveID{m.x0, fmt.Sprintf("m%d(%s)", epoch, m.x0)}
	}
	return moveID{m.x0, fmt.Sprintf("m%d(%s|%s)", epoch, m.x0, m.id)}
}

// differences is the answer of a node to one item of a rotation.
func (m *spanModel) differences(off moveRules, node int, from, to uint16, q dprf.Set, detail bool, id, next string, slots int) (out []spanSum) {
	keys := m.keys(node, q, detail)
	old, made := m.masks(from, id, keys, detail, slots), m.masks(to, next, keys, detail, slots)
	if slots > 0 {
		// A block of 2(slots+1) halves a key, or one in all: the new mask, then the secret
		// into slot 1 and every slot one further.
		for block := 2 * (slots + 1); len(old) > 0; old, made = old[block:], made[block:] {
			out = append(out, made[0], made[1])
			for i := range block - 2 {
				if off.twoValues {
					out = append(out, old[i], made[i+2])
					continue
				}
				out = append(out, append(slices.Clone(old[i]), made[i+2]...))
			}
		}
	}
	for i := range old {
		if off.twoValues {
			out = append(out, old[i], made[i])
			continue
		}
		out = append(out, append(slices.Clone(old[i]), made[i]...))
	}
	for _, k := range keys {
		out = append(out, spanSum{m.v(to, k, tagOf(slots), next)})
	}
	return out
}

// evaluateIn computes sums whose variables belong to several epochs.
func evaluateIn(keys map[uint16][][]byte, sums []spanSum) (out []byte) {
	for _, s := range sums {
		value := make([]byte, 16)
		for _, v := range s {
			value = refXOR(value, evaluate(keys[v.epoch], []spanSum{{v}}))
		}
		out = append(out, value...)
	}
	return out
}

// moved is the whole answer of the model to a rotate request, or nil for a refusal.
func (m *spanModel) moved(e *epochs, node int, req []byte) []byte {
	t, rest, err := readTarget(req)
	if err != nil || t.op != OpRotate || t.keyset != e.cert.Keyset || t.suite != SuiteTAE1 || t.mode != ModeSealed && t.mode != ModeLayered || !e.cert.Modes.Has(t.mode) || t.epoch < 1 ||
		int(t.epoch) >= len(e.each) || t.attempt != 1 || t.toEpoch != e.cert.Epoch || t.toAttempt != 1 || t.generation != 0 ||
		!t.quorum.Has(node) || m.layout.CheckQuorum(t.quorum) != nil {
		return nil
	}
	keys := map[uint16][][]byte{}
	for _, c := range e.each {
		keys[c.cert.Epoch] = c.rawKeys()
	}
	slots := slotsOf(t.mode, e.cert)
	size := 67 + 16*len(e.keys)
	if slots > 0 {
		size = 64 + 16*len(e.keys)
	}
	if len(rest) < 2+size || len(rest) != 2+size*(int(rest[0])<<8+int(rest[1])) {
		return nil
	}
	var codes, out []byte
	for items := rest[2:]; len(items) > 0; items = items[size:] {
		if slots > 0 {
			id, tags, w := items[:32], items[32:size-32], items[size-32:size]
			h := refH("tae/v1/rot-id", e.cert.Keyset[:], []byte{1}, refU16(int(t.epoch)), id, w)
			code, value := m.movedItem(keys, node, &t, string(id), string(h[:]), tags, slots)
			codes, out = append(codes, code), append(out, value...)
			continue
		}
		x0, flag, src, idSrc, tags := items[:32], items[32], items[33:35], items[35:67], items[67:size]
		epoch := int(src[0])<<8 + int(src[1])
		if flag > 1 || flag == 0 && (epoch != 0 || !bytes.Equal(idSrc, make([]byte, 32))) || flag == 1 && (epoch < 1 || epoch >= int(t.epoch)) {
			return nil
		}
		moved := func(src, idSrc []byte) []byte {
			h := refH("tae/v1/moved", e.cert.Keyset[:], []byte{1}, x0, src, idSrc)
			return h[:]
		}
		id := x0
		if flag == 1 {
			id = moved(src, idSrc)
		}
		code, value := m.movedItem(keys, node, &t, string(id), string(moved(refU16(int(t.epoch)), id)), tags, 0)
		codes, out = append(codes, code), append(out, value...)
	}
	return append(codes, out...)
}

// movedItem is the answer to one item: its code and its values.
func (m *spanModel) movedItem(keys map[uint16][][]byte, node int, t *target, id, next string, tags []byte, slots int) (code byte, value []byte) {
	mode := 1
	if slots > 0 {
		mode = 2
	}
	value = evaluateIn(keys, m.differences(moveRules{}, node, t.epoch, t.toEpoch, t.quorum, t.detail, id, next, slots))
	for _, k := range m.layout.HeldBy(node) {
		if !bytes.Equal(tags[16*k:][:16], refTag(keys[t.epoch][k], mode, []byte(id))) {
			clear(value)
			return byte(CodeBadProof), value
		}
	}
	return byte(CodeOK), value
}

// The model of rotations agrees with the server byte for byte, on requests that are
// served and on such as are refused.
func TestMoveModelIsServer(t *testing.T) {
	testtier.Slow(t)
	skipUnderRace(t)
	rounds := testtier.Pick(t, 80, 300)
	r := mrand.New(mrand.NewPCG(3, 4))
	served, refused := 0, 0
	for _, p := range []dprf.Params{{N: 3, T: 2}, {N: 4, T: 3}, {N: 5, T: 3}} {
		e := newTestCluster(t, p.N, p.T).later(t, 3)
		m := newSpanModel(t, p.N, p.T, spanRules{})
		for range rounds {
			node := 1 + r.IntN(p.N)
			req := e.randomMove(r, node)
			real, model := e.servers[node].Handle(e.caller(), req), m.moved(e, node, req)
			if real[1] != 0 {
				refused++
				if model != nil {
					t.Fatalf("n=%d t=%d: refused with code %d, the model answers", p.N, p.T, real[1])
				}
				continue
			}
			served++
			if RequestOp(req) == OpRotate && !bytes.Equal(real[2:], model) {
				t.Fatalf("n=%d t=%d: the model answers otherwise: %x", p.N, p.T, req[:40])
			}
		}
	}
	if served < rounds || refused < rounds/4 {
		t.Errorf("%d served, %d refused: the requests do not cover both", served, refused)
	}
}

// randomMove is a rotate request that is right, or wrong in a random place.
func (e *epochs) randomMove(r *mrand.Rand, node int) []byte {
	q := dprf.SetOf(node)
	for q.Size() < e.cert.T || r.IntN(3) == 0 && q != e.all() {
		q |= dprf.SetOf(1 + r.IntN(e.cert.N))
	}
	from := e.each[r.IntN(2)]
	b := e.rotateTarget(from, q, r.IntN(2) == 0)
	mode := 1 + r.IntN(2)
	b[3] = byte(mode)
	count := 1 + r.IntN(3)
	b = append(b, refU16(count)...)
	for range count {
		if mode == 2 {
			id := random(32)
			tags := refTags(from.rawKeys(), 2, id)
			if r.IntN(3) == 0 {
				tags[r.IntN(len(tags))] ^= 1
			}
			b = slices.Concat(b, id, tags, random(32))
			continue
		}
		s := Source{X0: Identity(random(32))}
		if from.cert.Epoch == 2 && r.IntN(2) == 0 {
			s = Source{X0: s.X0, Moved: true, EpochSrc: 1, IDSrc: Identity(random(32))}
		}
		id := s.id(e.cert.Keyset, SuiteTAE1)
		tags := refTags(from.rawKeys(), 1, id[:])
		if r.IntN(3) == 0 {
			tags[r.IntN(len(tags))] ^= 1
		}
		b = append(s.append(b), tags...)
	}
	if r.IntN(2) == 0 {
		b[r.IntN(min(len(b), 60))] ^= byte(1 << r.IntN(8))
	}
	return b
}

func (e *epochs) rotateTarget(from *testCluster, q dprf.Set, detail bool) []byte {
	t := targetOf(from.cert, OpRotate, q, detail)
	t.toEpoch, t.toAttempt = e.cert.Epoch, e.cert.Attempt
	return t.append(nil)
}

// moveGame is one attacker: corrupt nodes in all epochs, all keys of epoch 1, and
// rights at honest nodes.
type moveGame struct {
	*spanModel
	move                     moveRules
	corrupt                  dprf.Set
	encrypt, decrypt, rotate bool
	granted                  string // the identity of an object grant, if any
	span                     *span
	ids                      []moveID
	slots                    int   // of the victim's objects; 0 when they are sealed
	modes                    []int // slots of all modes that nodes serve, that one first
}

// labels are the first halves of masks, which the game is played on, and the tag.
func (g *moveGame) labels() []string {
	labels := []string{"dec0"}
	for _, slots := range g.modes {
		labels = append(labels, tagOf(slots))
	}
	for slot := 1; slot <= slices.Max(g.modes); slot++ {
		labels = append(labels, fmt.Sprintf("slot%d/0", slot))
	}
	return labels
}

// whole is the mask of an identity that all keys together have under a label.
func (g *moveGame) whole(epoch uint16, label, id string) []spanSum {
	var s spanSum
	for k := range g.layout.Keys() {
		s = append(s, g.v(epoch, k, label, id))
	}
	return []spanSum{s}
}

// firstHalves leaves the second halves of masks out: they behave as the first.
func firstHalves(sums []spanSum) []spanSum {
	return slices.DeleteFunc(sums, func(s spanSum) bool {
		return len(s) > 0 && (s[0].label == "dec1" || strings.HasSuffix(s[0].label, "/1"))
	})
}

// The base identities: objects of a victim, made in epochs 2 and 3; one that the
// attacker makes, in any epoch; and one of no session.
var moveBases = []string{"victim2", "victim3", "own", "invented"}

// identities are all that moves can lead to, in every form that a request can name
// them: nodes cannot tell a moved identity in the place of x_0 from a fresh one.
func (g *moveGame) identities() {
	for _, b := range moveBases {
		g.ids = append(g.ids, moveID{b, b})
	}
	for epoch := uint16(1); epoch <= 2; epoch++ {
		for _, m := range slices.Clone(g.ids) {
			for _, slots := range g.modes {
				c := g.move.child(epoch, m, slots)
				g.ids = append(g.ids, c, moveID{c.id, c.id})
			}
		}
	}
	slices.SortFunc(g.ids, func(a, b moveID) int { return bytes.Compare([]byte(a.id+"/"+a.x0), []byte(b.id+"/"+b.x0)) })
	g.ids = slices.Compact(g.ids)
}

func (g *moveGame) collect() {
	g.identities()
	for _, m := range g.ids {
		for k := range g.layout.Keys() {
			for epoch := uint16(1); epoch <= 3; epoch++ {
				if epoch == 1 || g.layout.Set(k)&g.corrupt != 0 {
					for _, label := range g.labels() {
						g.span.add(spanSum{g.v(epoch, k, label, m.id)})
					}
				}
			}
		}
	}
	victim := moveID{"victim2", "victim2"}
	for k := range g.layout.Keys() { // the victim's objects: two fresh, one moved by its owner
		tag := tagOf(g.slots)
		g.span.add(spanSum{g.v(2, k, tag, victim.id)})
		g.span.add(spanSum{g.v(3, k, tag, "victim3")})
		g.span.add(spanSum{g.v(3, k, tag, g.move.child(2, victim, g.slots).id)})
	}
	var asked []dprf.Set // in detail an answer does not depend on the quorum
	quorums(g.layout.N, g.layout.T, func(q dprf.Set) { asked = append(asked, q) })
	seen := map[string]bool{} // what has been answered already
	for changed := true; changed; {
		changed = false
		for _, q := range asked {
			for _, node := range (q &^ g.corrupt).Nodes() {
				for _, detail := range []bool{false, true} {
					name := fmt.Sprint(node, q)
					if detail {
						name = fmt.Sprint(node)
					}
					for _, sum := range firstHalves(g.ask(name, seen, node, q, detail)) {
						changed = g.span.add(sum) || changed
					}
				}
			}
		}
	}
}

// proven reports whether the attacker can show a node a proof of the identity.
func (g *moveGame) proven(node int, epoch uint16, id string, slots int) bool {
	return g.move.noTags || !slices.ContainsFunc(g.layout.HeldBy(node), func(k int) bool {
		return !g.span.has(spanSum{g.v(epoch, k, tagOf(slots), id)})
	})
}

func (g *moveGame) ask(name string, seen map[string]bool, node int, q dprf.Set, detail bool) (sums []spanSum) {
	for _, slots := range g.modes {
		sums = append(sums, g.askMode(name, slots, seen, node, q, detail)...)
	}
	seen[name] = true
	return sums
}

func (g *moveGame) askMode(name string, slots int, seen map[string]bool, node int, q dprf.Set, detail bool) (sums []spanSum) {
	for epoch := uint16(1); epoch <= 3; epoch++ {
		if g.encrypt && !seen[name] {
			sums = append(sums, g.spanModel.encrypt(node, epoch, q, detail, "own", slots)...)
		}
		for _, m := range g.ids {
			item := fmt.Sprint(name, slots, epoch, m)
			if seen[item] || slots > 0 && m.x0 != m.id || !g.proven(node, epoch, m.id, slots) {
				continue
			}
			seen[item] = true
			if g.decrypt || m.id == g.granted || g.move.oneRight && g.rotate {
				sums = append(sums, g.spanModel.decrypt(node, epoch, q, detail, m.id, slots)...)
			}
			for to := uint16(1); g.rotate && to <= 3; to++ {
				if to <= epoch && !g.move.backward || to == epoch {
					continue
				}
				for _, next := range g.reachable(epoch, m, slots) {
					sums = append(sums, g.differences(g.move, node, epoch, to, q, detail, m.id, next, slots)...)
				}
			}
		}
	}
	return sums
}

// reachable are the new identities that a request for m can lead to.
func (g *moveGame) reachable(epoch uint16, m moveID, slots int) (ids []string) {
	if !g.move.fromRequest {
		return []string{g.move.child(epoch, m, slots).id}
	}
	return []string{"own", "victim2", "victim3"}
}

// won names what the attacker must not have and has.
func (g *moveGame) won() (won []string) {
	forbidden := map[string][]spanSum{
		"the mask of an identity that nobody made, epoch 2": g.whole(2, "dec0", "invented"),
		"the mask of an identity that nobody made, epoch 3": g.whole(3, "dec0", "invented"),
	}
	if !g.decrypt {
		// In a layered object the secret is in slot 1 after the move; the mask of the new
		// layer's own secret is known to whoever replays w', and opens that layer only.
		label := "dec0"
		if g.slots > 0 {
			label = "slot1/0"
		}
		forbidden["the victim's mask in epoch 2"] = g.whole(2, "dec0", "victim2")
		forbidden["the victim's mask after the move"] = g.whole(3, label, g.move.child(2, moveID{"victim2", "victim2"}, g.slots).id)
		forbidden["the mask of the victim's object of epoch 3"] = g.whole(3, "dec0", "victim3")
	}
	for k := range g.layout.Keys() {
		if g.layout.Set(k)&g.corrupt == 0 {
			forbidden[fmt.Sprint("a tag that nobody made, key ", k)] = []spanSum{{g.v(3, k, tagOf(g.slots), "invented")}}
		}
	}
	for name, sums := range forbidden {
		if slices.ContainsFunc(sums, g.span.has) {
			won = append(won, name)
		}
	}
	return won
}

func rotationSpanSizes(t *testing.T) []dprf.Params {
	sizes := []dprf.Params{{N: 3, T: 2}, {N: 4, T: 2}, {N: 4, T: 3}}
	return testtier.Pick(t, sizes[:1], sizes)
}

// forMovers plays with every combination of rights. The long tier corrupts every set of
// fewer than t nodes, the quick tier node 1.
func forMovers(t *testing.T, m *spanModel, off moveRules, modes []int, f func(g *moveGame)) {
	everySet := testtier.Pick(t, false, true)
	for size := range m.layout.T {
		quorums(m.layout.N, size, func(corrupt dprf.Set) {
			if !everySet && corrupt != dprf.SetOf(1) {
				return
			}
			for rights := range 8 {
				g := &moveGame{spanModel: m, move: off, corrupt: corrupt, encrypt: rights&1 != 0, decrypt: rights&2 != 0, rotate: rights&4 != 0, span: newSpan(), slots: modes[0], modes: modes}
				g.collect()
				f(g)
			}
		})
	}
}

// Nothing that up to t-1 nodes, all keys of a retired epoch, and clients with any rights
// can ask for in three epochs gives a forbidden mask or tag.
func TestGameMoveSpan(t *testing.T) {
	t.Parallel()
	skipUnderRace(t)
	for _, p := range rotationSpanSizes(t) {
		opened := false
		forMovers(t, newSpanModel(t, p.N, p.T, spanRules{}), moveRules{}, []int{0}, func(g *moveGame) {
			if won := g.won(); won != nil {
				t.Errorf("n=%d t=%d, corrupt %v, encrypt %v, decrypt %v, rotate %v: %v", p.N, p.T, g.corrupt, g.encrypt, g.decrypt, g.rotate, won)
			}
			if g.decrypt && g.rotate {
				opened = opened || g.span.has(g.whole(3, "dec0", "m2(victim2|victim2)")[0])
			}
			// As documented: what lived in the stolen epoch can be opened wherever it was moved.
			if g.rotate != g.span.has(g.whole(3, "dec0", "m1(invented|invented)")[0]) {
				t.Errorf("n=%d t=%d: an object of the stolen epoch, rotate %v", p.N, p.T, g.rotate)
			}
		})
		if !opened {
			t.Errorf("n=%d t=%d: the right to decrypt gives nothing", p.N, p.T)
		}
		opened = false
		forMovers(t, newSpanModel(t, p.N, p.T, spanRules{}), moveRules{}, []int{2}, func(g *moveGame) {
			if won := g.won(); won != nil {
				t.Errorf("layered, n=%d t=%d, corrupt %v, encrypt %v, decrypt %v, rotate %v: %v", p.N, p.T, g.corrupt, g.encrypt, g.decrypt, g.rotate, won)
			}
			opened = opened || g.decrypt && g.span.has(g.whole(3, "slot1/0", "r2(victim2|w)")[0])
			// As documented: a replayed w' gives the mask of that layer, and what lived in the
			// stolen epoch can be opened wherever it was moved.
			if g.rotate && !g.span.has(g.whole(3, "dec0", "r2(victim2|w)")[0]) || g.rotate != g.span.has(g.whole(3, "slot1/0", "r1(invented|w)")[0]) && !g.decrypt {
				t.Errorf("layered, n=%d t=%d: what is documented to be known, rotate %v", p.N, p.T, g.rotate)
			}
		})
		if !opened {
			t.Errorf("layered, n=%d t=%d: the right to decrypt gives nothing", p.N, p.T)
		}
		// Nodes serve both modes, and so they share masks; the victim's objects are of one.
		for _, modes := range [][]int{{0, 1}, {1, 0}} {
			if p.N > 3 {
				continue
			}
			forMovers(t, newSpanModel(t, p.N, p.T, spanRules{}), moveRules{}, modes, func(g *moveGame) {
				if won := g.won(); won != nil {
					t.Errorf("both modes, n=%d t=%d, corrupt %v, encrypt %v, decrypt %v, rotate %v: %v", p.N, p.T, g.corrupt, g.encrypt, g.decrypt, g.rotate, won)
				}
			})
		}
	}
}

// Each rule of rotations, switched off, puts something forbidden into some attacker's
// span.
func TestGameMoveSpanControls(t *testing.T) {
	t.Parallel()
	skipUnderRace(t)
	for name, off := range map[string]moveRules{
		"an object keeps its identity":            {keepID: true},
		"the new identity taken from the request": {fromRequest: true},
		"the source epoch not hashed":             {noEpoch: true},
		"the source identity not hashed":          {noParent: true},
		"two values instead of a difference":      {twoValues: true},
		"the old proof not verified":              {noTags: true},
		"one right for rotate and decrypt":        {oneRight: true},
		"objects move backward":                   {backward: true},
	} {
		for _, slots := range []int{0, 2} {
			won := map[string]bool{}
			forMovers(t, newSpanModel(t, 3, 2, spanRules{}), off, []int{slots}, func(g *moveGame) {
				for _, w := range g.won() {
					won[w] = true
				}
			})
			if len(won) == 0 {
				t.Errorf("%s, %d slots: no attack", name, slots)
			}
		}
	}
}
