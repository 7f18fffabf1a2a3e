package protocol

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/gtank/ristretto255"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/testing/testtier"
)

// askRing asks all nodes in detail for a rotation in a ring mode. It returns the sums, or
// nil if the nodes refuse: the difference of the secret's masks, the masks of the new
// opening, and the difference of the body keys.
func (e *epochs) askRing(mode Mode, from int, x, tags, opening, r []byte) []byte {
	req := e.rotateTarget(e.each[from-1], e.all(), true)
	req[3] = byte(mode)
	req = slices.Concat(req, refU16(1), x, tags, opening, r)
	form := shapeRotate.of(mode, 0)
	sum := make([]byte, form.perKey())
	for key := range e.keys {
		node := e.cert.Layout().Set(key).Nodes()[0]
		answer := e.servers[node].Handle(e.caller(), req)
		if answer[1] != 0 || answer[2] != 0 {
			return nil
		}
		form.add(sum, answer[3+len(sum)*slices.Index(e.cert.Layout().HeldBy(node), key):])
	}
	return sum
}

// keyOf returns the difference of the body keys from such sums.
func keyOf(sum []byte) []byte { return sum[32+128:] }

// addKeys adds or subtracts encoded body keys. Each key follows its sign.
func addKeys(mode Mode, terms ...any) []byte {
	sum := newRingKey(mode)
	for i := 0; i < len(terms); i += 2 {
		key := terms[i+1].([]byte)
		if terms[i].(int) < 0 {
			key = negated(mode, key)
		}
		sum.AddEncoded(key)
	}
	return sum.Append(nil)
}

// negated returns the negative of an encoded body key. It uses only addition: it
// multiplies the key by the order of the group minus one, by doubling.
func negated(mode Mode, key []byte) []byte {
	order := slices.Clone(groupOrder(mode)) // big endian; order - 1 times the key
	order[len(order)-1]--
	sum, doubled := newRingKey(mode), newRingKey(mode)
	doubled.AddEncoded(key)
	for i := 8*len(order) - 1; i >= 0; i-- {
		at := 8*len(order) - 1 - i
		if order[len(order)-1-at/8]>>(at%8)&1 == 1 {
			sum.AddEncoded(doubled.Append(nil))
		}
		doubled.AddEncoded(doubled.Append(nil))
	}
	return sum.Append(nil)
}

// groupOrder is the exponent of the group of body keys.
func groupOrder(mode Mode) []byte {
	if mode == ModeLattice { // 2^60 - 2^14 + 1
		return []byte{0x0f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xc0, 0x01}
	}
	// 2^252 + 27742317777372353535851937790883648493
	return append([]byte{0x10, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0}, 0x14, 0xde, 0xf9, 0xde, 0xa2, 0xf7, 0x9c, 0xd6, 0x58, 0x12, 0x63, 0x1a, 0x5c, 0xf5, 0xd3, 0xed)
}

// readsRing reports whether an attacker can read the secret in an object with this body
// key.
func readsRing(object, key []byte, secret string) bool {
	o := refSplitRing(object)
	text, _, _ := refRingText(o.mode(), key, o.body)
	return bytes.Contains(text, []byte(secret))
}

const ringSecret = "the secret of the victim"

// Storage guesses a block of an object of mode recrypt. It puts the difference between two
// encodings of the guess into the body, and watches whether the object decrypts. A right and a
// wrong guess look the same. Control: a reader whose hash does not cover the encoding.
func TestGameRingGuess(t *testing.T) {
	c := ringCluster(t, 3, 2)
	object := c.ringFile(t, ModeRecrypt, c.all(), false, append(make([]byte, 26), "yes, this is one whole block..."[:30]...), nil)
	alter := func(guess string) []byte {
		codes := refEncodings([]byte(guess), 2)
		o := refSplitRing(object)
		o.body = bytes.Clone(o.body)
		block := o.body[3*32:][:32] // after j, R and 26 bytes
		var sum [3]ristretto255.Element
		for i, b := range [][]byte{block, codes[:32], codes[32:]} {
			if err := sum[i].Decode(b); err != nil {
				t.Fatal(err)
			}
		}
		sum[0].Subtract(&sum[0], &sum[1])
		sum[0].Add(&sum[0], &sum[2]).Encode(block[:0])
		return o.join()
	}
	for guess, right := range map[string]bool{"yes, this is one whole block..": true, "no, this is another whole block": false} {
		altered := alter(guess[:30])
		if _, err := c.readRing(altered, nil, c.all()); !errors.Is(err, ErrAuthentication) {
			t.Errorf("guess %q: %v", guess, err)
		}
		if _, _, err := refOpenRing(refRules{anyCode: true}, c.rawKeys(), altered, nil); (err == nil) != right {
			t.Errorf("control, guess %q: %v", guess, err)
		}
	}
}

// A client with the rights to rotate and encrypt, but not to decrypt, rotates objects of
// others in any way and makes objects of its own. It cannot read anything. Without any
// one of the rules on identities, it gets the body key.
func TestGameRingRotator(t *testing.T) {
	for _, mode := range ringModes {
		e := ringCluster(t, 3, 2).later(t, 3)
		pair := serveEpochs(t, e.each[1], e.each[2])
		pair.each = e.each
		victim := e.each[1].ringFile(t, mode, e.all(), false, []byte(ringSecret), nil)
		own := e.each[1].ringFile(t, mode, e.all(), false, []byte("mine"), nil)
		old, keys, keyset := e.each[1].rawKeys(), e.rawKeys(), e.cert.Keyset[:]
		v, o := refSplitRing(victim), refSplitRing(own)
		vOpening, oOpening := refXOR(v.opening, refRots(old, v.x)), refXOR(o.opening, refRots(old, o.x))
		ownKey := refBodyKey(mode, old, o.x) // from its own encrypt answers
		if !readsRing(own, ownKey, "mine") || !readsRing(victim, refBodyKey(mode, old, v.x), ringSecret) {
			t.Fatal("the game is not played")
		}

		// Decryption is denied for all kinds of requests.
		deny := func(_ Caller, _ string, op Op, _ int) *Refusal {
			if op == OpDecrypt {
				return refuse(CodeDenied, "no")
			}
			return nil
		}
		denied := NewServer(1, deny, pair.servers[1].keysets).WithLedger(countAll)
		h, _ := header(t, victim)
		p, err := readOpening(vOpening, 2)
		if err != nil || h.Open(&p) != nil {
			t.Fatal("the right to rotate opens identities")
		}
		d, _ := NewDecryption(e.each[1].cert, []*Header{h})
		round, _ := d.Round(e.all(), true)
		if answer := denied.Handle(e.caller(), round.Request()); Code(answer[1]) != CodeDenied {
			t.Errorf("%v: the right to rotate decrypts: %v", mode, answer[:2])
		}

		// Two objects with the same r', and one object with two.
		r1, r2 := random(32), random(32)
		attack := func(dv, do []byte) []byte { return addKeys(mode, 1, ownKey, 1, do, -1, dv) }
		dv, do := pair.askRing(mode, 2, v.x, v.tags, vOpening, r1), pair.askRing(mode, 2, o.x, o.tags, oOpening, r1)
		dv2 := pair.askRing(mode, 2, v.x, v.tags, vOpening, r2)
		if dv == nil || do == nil || dv2 == nil {
			t.Fatal("an honest rotation is refused")
		}
		moved := refRotateRing(old, keys, victim, 3, r1)
		for i, key := range [][]byte{attack(keyOf(dv), keyOf(do)), attack(keyOf(dv2), keyOf(do)), keyOf(dv), keyOf(dv2), keyOf(do), addKeys(mode, 1, keyOf(dv), -1, keyOf(dv2)), addKeys(mode, 1, ownKey, 1, keyOf(do)), ownKey} {
			if readsRing(victim, key, ringSecret) || readsRing(moved, key, ringSecret) {
				t.Errorf("%v: try %d reads the victim's object", mode, i)
			}
		}
		// Control: the new identity is a hash of r' alone.
		alone := refH("control", r1)
		if !readsRing(victim, attack(refKeyDifference(mode, old, keys, v.x, alone[:]), refKeyDifference(mode, old, keys, o.x, alone[:])), ringSecret) {
			t.Errorf("%v: control: x left out of the new identity", mode)
		}
		// Control: the node takes the new identity from the request, and it is that of an object
		// that the attacker makes in the new epoch.
		newest := refSplitRing(serveEpochs(t, e.each[2]).ringFile(t, mode, e.all(), false, []byte("mine"), nil))
		if !readsRing(victim, addKeys(mode, 1, refBodyKey(mode, keys, newest.x), -1, refKeyDifference(mode, old, keys, v.x, newest.x)), ringSecret) {
			t.Errorf("%v: control: identity from the request", mode)
		}
		// Control: the node answers with both values, not with their difference.
		if !readsRing(moved, refBodyKey(mode, keys, refSplitRing(moved).x), ringSecret) {
			t.Errorf("%v: control: two values", mode)
		}

		// An encrypt request with the victim's x_0 and r gives another identity. Control:
		// the node takes x_0 from the request.
		cover := refCoverOf(vOpening)
		s, commitments, _ := refOpenings(random(32), 3)
		sum := make([]byte, shapeEncrypt.of(mode, 0).perKey())
		for key := range e.keys {
			node := e.cert.Layout().Set(key).Nodes()[0]
			req := e.each[1].encryptRequest(e.all(), commitments, s[node-1], slices.Concat(cover.x0, cover.r))
			req[3], req[4] = byte(mode), 1
			answer := e.each[1].servers[node].Handle(e.caller(), req)
			if answer[1] != 0 {
				t.Fatalf("refused: %x", answer[:2])
			}
			shapeEncrypt.of(mode, 0).add(sum, answer[2+len(sum)*slices.Index(e.cert.Layout().HeldBy(node), key):])
		}
		if readsRing(victim, keyOf(sum), ringSecret) {
			t.Errorf("%v: an encrypt request gives the victim's body key", mode)
		}
		named := (&refCover{cover.x0, cover.r, 0, 0, make([]byte, 32)}).identity(keyset)
		if !readsRing(victim, refBodyKey(mode, old, named), ringSecret) {
			t.Errorf("%v: control: x_0 from the request", mode)
		}
	}
}

// All keys of epoch 1 are stolen, so proofs of any identity can be forged there. Together
// with the right to rotate they open nothing that was made later, wherever it was moved.
func TestGameRingStolenEpoch(t *testing.T) {
	for _, mode := range ringModes {
		e := ringCluster(t, 3, 2).later(t, 3)
		stolen, old, keys, keyset := e.each[0].rawKeys(), e.each[1].rawKeys(), e.rawKeys(), e.cert.Keyset[:]
		victim := e.each[1].ringFile(t, mode, e.all(), false, []byte(ringSecret), nil)
		v := refSplitRing(victim)
		opening, r := refXOR(v.opening, refRots(old, v.x)), random(32) // r' of the honest rotation is known as well
		moved := refRotateRing(old, keys, victim, 3, r)
		sum := e.askRing(mode, 1, v.x, refTags(stolen, int(mode), v.x), opening, r)
		if sum == nil {
			t.Fatal("a forged proof of a stolen epoch is refused: the game is not played")
		}
		gained := addKeys(mode, 1, keyOf(sum), 1, refBodyKey(mode, stolen, v.x))
		for _, key := range [][]byte{gained, keyOf(sum)} {
			if readsRing(victim, key, ringSecret) || readsRing(moved, key, ringSecret) {
				t.Errorf("%v: stolen keys and the right to rotate open an object of a later epoch", mode)
			}
		}
		// Control: the source epoch is not hashed.
		cover := refCoverOf(opening)
		noEpoch := (&refCover{cover.x0, r, 1, 0, v.x}).identity(keyset)
		there := refBodyKey(mode, keys, noEpoch)
		if got := addKeys(mode, 1, refKeyDifference(mode, stolen, keys, v.x, noEpoch), 1, refBodyKey(mode, stolen, v.x)); !bytes.Equal(got, there) {
			t.Errorf("%v: control: epoch not hashed", mode)
		}
		// Control: an object keeps its identity.
		later := serveEpochs(t, e.each[2]).ringFile(t, mode, e.all(), false, []byte(ringSecret), nil)
		l := refSplitRing(later)
		if !readsRing(later, addKeys(mode, 1, refKeyDifference(mode, stolen, keys, l.x, l.x), 1, refBodyKey(mode, stolen, l.x)), ringSecret) {
			t.Errorf("%v: control: identity kept", mode)
		}
		// born must be the epoch of the header or, for a moved object, not later than that of
		// the source.
		b := refSplitRing(moved)
		b.masked = bytes.Clone(b.masked)
		b.masked[31] ^= 2 ^ 3
		if _, _, err := refOpenRing(refRules{}, keys, b.join(), nil); err == nil {
			t.Errorf("%v: another born", mode)
		}
	}
}

// The moved object and all keys of the destroyed epoch reveal nothing; neither do t-1 new
// shares with the token. The token with all old keys opens the object.
func TestGameRingPostCompromise(t *testing.T) {
	for _, mode := range ringModes {
		e := ringCluster(t, 4, 3).later(t, 2)
		object := e.each[0].ringFile(t, mode, e.all(), false, []byte(ringSecret), nil)
		token := e.ringRound(t, e.all(), true, nil, object).Token
		moved := applyLayered(t, token, object)
		o, m := refSplitRing(object), refSplitRing(moved)
		old := refBodyKey(mode, e.each[0].rawKeys(), o.x)
		tries := [][]byte{old, refBodyKey(mode, e.each[0].rawKeys(), m.x), refKeyDifference(mode, e.each[0].rawKeys(), nil, m.x, nil)}
		quorums(4, 2, func(corrupt dprf.Set) {
			part := newRingKey(mode)
			for key := range e.keys {
				if e.cert.Layout().Set(key)&corrupt != 0 {
					refAddKey(part, e.keys[key].Expose(), m.x, false)
				}
			}
			tries = append(tries, part.Append(nil), addKeys(mode, 1, part.Append(nil), 1, token.Key), addKeys(mode, 1, part.Append(nil), -1, token.Key))
		})
		for i, key := range append(tries, token.Key) {
			if readsRing(moved, key, ringSecret) {
				t.Errorf("%v: try %d opens the moved object", mode, i)
			}
		}
		if !readsRing(moved, addKeys(mode, 1, old, 1, token.Key), ringSecret) {
			t.Errorf("%v: control: the token and all old keys do not open the moved object", mode)
		}
	}
}

// A node that lies about any value or tag of a rotation is found and left out, and the
// object is not lost. Control: without detail it is lost. An answer whose element is not
// valid is refused as malformed.
func TestGameRingLiars(t *testing.T) {
	for _, mode := range ringModes {
		e := ringCluster(t, 5, 2).later(t, 2)
		object := e.each[0].ringFile(t, mode, e.all(), false, []byte("m"), nil)
		held, per := len(e.cert.Layout().HeldBy(3)), shapeRotate.of(mode, 0).perKey()
		for _, at := range []int{0, 31, 32, 130, 160, per - 8, per, per + 40, held*per - 5, held * per, held*(per+16) - 1} {
			lie := func(node int, answer []byte) []byte {
				if node == 3 {
					answer[3+at] ^= 1
				}
				return answer
			}
			r := e.ringRound(t, e.all(), true, lie, object)
			if r.Err != nil || r.Liars != dprf.SetOf(3) {
				t.Errorf("%v, byte %d: named %v: %v", mode, at, r.Liars, r.Err)
				continue
			}
			if m, err := e.readRing(applyLayered(t, r.Token, object), nil, e.all()); err != nil || string(m) != "m" {
				t.Errorf("%v, byte %d: the liar is left out, and %v", mode, at, err)
			}
		}
		for _, at := range []int{0, 161} { // control
			r := e.ringRound(t, dprf.SetOf(1, 3), false, func(node int, answer []byte) []byte {
				if node == 3 {
					answer[3+at] ^= 1
				}
				return answer
			}, object)
			if _, err := e.readRing(applyLayered(t, r.Token, object), nil, e.all()); r.Err != nil || err == nil {
				t.Errorf("%v: control: a lie about byte %d without detail does no harm", mode, at)
			}
		}
		if m, err := e.each[0].readRing(object, nil, e.all()); err != nil || string(m) != "m" {
			t.Error("the old object is gone")
		}
	}
}

// A change of any bit of a recrypt object is detected, fresh or moved. In a lattice
// object that is true for the header and the high bits of every coefficient. Low bits are
// noise and can be changed, by design; the plaintext stays the same.
func TestGameRingEveryBit(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	skipUnderRace(t)
	sampling := testtier.Sampling(t)
	for _, mode := range ringModes {
		e := ringCluster(t, 3, 2).later(t, 2)
		object := e.each[0].ringFile(t, mode, e.all(), false, []byte("m"), []byte("a"))
		for n := 1; n <= 2; n++ {
			keys := e.each[n-1].rawKeys()
			if n == 2 {
				object = e.moveRing(t, e.all(), true, object)
			}
			opens := func(object []byte) (m []byte, err error) {
				h, _, err := ParseHeader(object)
				if err == nil {
					err = CheckObject(e.each[n-1].cert, h)
				}
				if err == nil && h.Mode != mode { // tags are those of a mode
					err = errRef
				}
				if err == nil {
					m, _, err = refOpenRing(refRules{}, keys, object, []byte("a"))
				}
				return m, err
			}
			malleable := 0
			bits := len(object) - len(refSplitRing(object).body) // of the header
			for at := range object {
				for bit := range 8 {
					// The malleable bits of a lattice body are counted, so a sample has them all.
					counted := mode == ModeLattice && at >= bits
					if sampling && !counted && bit != 3 {
						continue
					}
					object[at] ^= 1 << bit
					m, err := opens(object)
					switch {
					case err != nil:
					case mode == ModeLattice && at >= bits && string(m) == "m":
						malleable++
					default:
						t.Errorf("%v: bit %d of byte %d flipped", mode, bit, at)
					}
					if at%37 == 0 && bit == 3 { // the reader says the same
						got, rerr := e.each[n-1].readRing(object, []byte("a"), e.all())
						if n == 2 {
							got, rerr = e.readRing(object, []byte("a"), e.all())
						}
						if (rerr == nil) != (err == nil) || rerr == nil && !bytes.Equal(got, m) {
							t.Errorf("%v: the readers differ at byte %d: %v, %v", mode, at, rerr, err)
						}
					}
					object[at] ^= 1 << bit
				}
			}
			// A group has 12 coefficients of 60 bits. At most the 11 low bits of each can
			// be changed, and none above bit 12.
			if body := len(refSplitRing(object).body); mode == ModeLattice && (malleable < 8*body/60*8 || malleable > 8*body/60*13) {
				t.Errorf("%d of %d bits of the body are malleable", malleable, 8*body)
			}
			// Control: a reader that does not compare x_0 opens what was changed.
			o := refSplitRing(object)
			o.masked = bytes.Clone(o.masked)
			o.masked[0] ^= 1
			if _, _, err := refOpenRing(refRules{noX0: true}, keys, o.join(), []byte("a")); err != nil {
				t.Error("control")
			}
		}
	}
}

// A classifier cannot distinguish moved objects from fresh ones better than by chance,
// neither by the objects nor by the tokens of their next rotation.
func TestGameRingAge(t *testing.T) {
	testtier.Slow(t)
	skipUnderRace(t)
	count := testtier.Pick(t, 80, 400)
	e := ringCluster(t, 3, 2).later(t, 3)
	second := serveEpochs(t, e.each[0], e.each[1])
	second.each = e.each
	third := serveEpochs(t, e.each[1], e.each[2])
	third.each = e.each
	for _, mode := range ringModes {
		var fresh, moved, freshSealed, movedSealed [][]byte
		for i := range count {
			f := second.ringFile(t, mode, e.all(), false, sequence(20), nil)
			m := second.moveRing(t, dprf.SetOf(1, 2), false, e.each[0].ringFile(t, mode, e.all(), false, sequence(20), nil))
			if len(f) != len(m) {
				t.Fatal("lengths differ")
			}
			tf, tm := third.ringRound(t, e.all(), false, nil, f).Token.Append(nil), third.ringRound(t, e.all(), false, nil, m).Token.Append(nil)
			fresh, moved = append(fresh, append(f, tf[:min(len(tf), 1000)]...)), append(moved, append(m, tm[:min(len(tm), 1000)]...))
			if i < 40 {
				freshSealed = append(freshSealed, second.encrypt(t, e.all(), false, Message{Plaintext: sequence(20)})[0])
				movedSealed = append(movedSealed, second.rotate(t, e.all(), false, e.each[0].encrypt(t, e.all(), false, Message{Plaintext: sequence(20)})[0])[0])
			}
		}
		if right := classify(freshSealed, movedSealed); right < 0.95 {
			t.Errorf("control: sealed objects are told apart with %.2f", right)
		}
		if right := classify(fresh, moved); right > 0.78 || right < 0.22 { // by chance once in a million runs
			t.Errorf("%v: objects are told apart with %.2f", mode, right)
		}
	}
}

// Nodes give a body key and the mask of a secret only to clients that show the opening of
// the identity. They count decryptions by its x_0, so all forks of an object count as
// one. Without the opening, or if identities were counted, whoever alters an object could
// have it decrypted without limit.
func TestGameRingCounts(t *testing.T) {
	e := ringCluster(t, 3, 2).later(t, 2)
	mode := ModeLattice
	object := e.each[0].ringFile(t, mode, e.all(), false, []byte("m"), nil)
	_, each := DecryptionLimits(3, 2)
	counted := map[Identity]int{}
	ledger := func(_ *Certificate, _ ClientKey, items []Identity) (left []int, _ error) {
		for _, id := range items {
			if left = append(left, each-counted[id]-1); left[len(left)-1] >= 0 {
				counted[id]++
			}
		}
		return left, nil
	}
	server := e.servers[1].WithLedger(ledger)
	ask := func(x, tags, opening []byte) (code byte, left int) {
		req := e.decryptRequest(e.all(), false, x, tags)
		req[3] = byte(mode)
		answer := server.Handle(e.caller(), append(req, opening...))
		if answer[1] != 0 {
			return answer[1], 0
		}
		if code := answer[2]; code != 0 && !bytes.Equal(answer[5:], make([]byte, len(answer)-5)) {
			t.Error("an item that is refused has an answer")
		}
		return answer[2], int(answer[3])<<8 + int(answer[4])
	}
	keys := e.rawKeys()
	forks := map[string]bool{}
	served := 0
	for i := range each + 20 {
		fork := refRotateRing(e.each[0].rawKeys(), keys, object, 2, fixed("r %d", i)[:32])
		f := refSplitRing(fork)
		opening := refXOR(f.opening, refRots(keys, f.x))
		forks[string(f.x)] = true
		for name, bad := range map[string][]byte{"another x_0": append(random(32), opening[32:]...), "another r": slices.Concat(opening[:32], random(32), opening[64:])} {
			if code, _ := ask(f.x, f.tags, bad); i < 5 && Code(code) != CodeBadProof {
				t.Errorf("%s: code %d", name, code)
			}
		}
		code, left := ask(f.x, f.tags, opening)
		switch {
		case i < each && (code != 0 || left != each-i-1):
			t.Fatalf("fork %d: code %d, %d left", i, code, left)
		case i >= each && Code(code) != CodeSpent:
			t.Errorf("fork %d: code %d", i, code)
		case code == 0:
			served++
		}
	}
	if len(counted) != 1 || served != each {
		t.Errorf("%d objects are counted, %d decryptions served of %d", len(counted), served, each)
	}
	if len(forks) <= each { // control: counted by their present identities
		t.Error("control: forks have one identity")
	}
	// A server that cannot count, or has no ledger, refuses.
	f := refSplitRing(refRotateRing(e.each[0].rawKeys(), keys, object, 2, random(32)))
	server = e.servers[1]
	if code, _ := ask(f.x, f.tags, refXOR(f.opening, refRots(keys, f.x))); Code(code) != CodeNotServing {
		t.Errorf("without a ledger: code %d", code)
	}
	// An opening of a wrong form is malformed.
	server = e.servers[1].WithLedger(ledger)
	bad := refXOR(f.opening, refRots(keys, f.x))
	bad[64] = 2
	if code, _ := ask(f.x, f.tags, bad); Code(code) != CodeMalformed {
		t.Errorf("flag 2: code %d", code)
	}
}
