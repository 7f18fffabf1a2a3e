package lattice

import (
	"bytes"
	"slices"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

// knownThenSecret returns a text of one full chunk, which the adversary knows, and one secret group.
func knownThenSecret(s *Scheme) (text []byte) {
	return append(bytes.Repeat([]byte("k"), s.r.blockPlain()), "a secret end"...)
}

func (e *Element) encrypted(text []byte) []byte {
	body := make([]byte, e.r.bodySize(len(text)))
	e.Encrypt(body, text, 0)
	return body
}

func (e *Element) decryptsTo(body, text []byte) bool {
	got := make([]byte, len(text))
	return e.Decrypt(got, body, 0) && bytes.Equal(got, text)
}

// withoutText returns the coefficients of a body's first chunk, minus the encoded text.
func (s *Scheme) withoutText(body, text []byte) []uint64 {
	encoded := make([]uint64, s.r.n)
	for k := range encoded {
		var value [8]byte
		copy(value[:6], text[6*k:])
		encoded[k] = spacing*le.Uint64(value[:]) + middle
	}
	return s.r.minus(s.unpacked(body), encoded)
}

// noiseOf returns the sum of the errors in each coefficient of a body's first chunk.
func (s *Scheme) noiseOf(key *Element, body, text []byte) []uint64 {
	product := make([]uint64, s.r.n)
	s.r.ntt.mulInverse(product, s.r.h0(0, s.r.acquire()), key.v)
	for k := range product {
		product[k] %= s.r.q
	}
	return s.r.minus(s.withoutText(body, text), product)
}

// solve returns the key under which a body's first chunk has this text and this noise.
func (s *Scheme) solve(body, text []byte, noise []uint64) *Element {
	key := s.NewElement()
	key.v = s.r.keyFrom(s.r.minus(s.withoutText(body, text), noise), s.r.h0(0, s.r.acquire()))
	return key
}

// A thief has an object's old key, and so its old errors. It knows the first chunk of the text, and
// gets the rotated body. It assumes that the rotation added the same errors as one of its own. That
// would be right if a rotation added none, or any that do not depend on the difference of the keys.
// Control: it is given the errors of the rotation.
func TestGameRotationHidesNewKey(t *testing.T) {
	testtier.Slow(t)
	s := Shared()
	text, old := knownThenSecret(s), elementOf(s, "old")
	rotate := func(difference string) (body []byte, noise []uint64) {
		body = old.encrypted(text)
		if !elementOf(s, difference).Update(body, body, 0) {
			t.Fatal("the update was refused")
		}
		return body, s.noiseOf(elementOf(s, "old", difference), body, text)
	}
	body, noise := rotate("secret")
	_, assumed := rotate("the thief's")
	if s.solve(body, text, assumed).decryptsTo(body, text) {
		t.Error("the old key and one known chunk decrypt the rotated body")
	}
	if !s.solve(body, text, noise).decryptsTo(body, text) {
		t.Error("control: the attack fails although the errors are known")
	}
}

// This game shows a limit. Whoever has measured all the noise of a full chunk can test a guess of its
// text, even if there is no other chunk, because the errors are a hash of the key. The right guess also
// decrypts the next chunk. Control: the noise of one coefficient is wrong.
func TestGameNoiseRevealsText(t *testing.T) {
	testtier.Slow(t)
	s := Shared()
	text, key := knownThenSecret(s), elementOf(s, "key")
	body := key.encrypted(text)
	noise := s.noiseOf(key, body, text)
	confirms := func(guess []byte) (*Element, bool) {
		chunk := body[:s.r.blockBody()]
		found := s.solve(chunk, guess, noise)
		return found, bytes.Equal(found.encrypted(guess), chunk)
	}

	guess := text[:s.r.blockPlain()]
	if found, ok := confirms(guess); !ok || !found.decryptsTo(body, text) {
		t.Error("the right guess is not confirmed, or does not decrypt the second chunk")
	}
	if _, ok := confirms(slices.Concat([]byte("x"), guess[1:])); ok {
		t.Error("a wrong guess is confirmed")
	}
	noise[0] = (noise[0] + 1) % s.r.q
	if _, ok := confirms(guess); ok {
		t.Error("control: a guess is confirmed with the wrong noise")
	}
}

// This game shows a limit. Once the noise is known, the body is a system of linear equations. So a known
// end of the text gives six secret bytes of the first chunk, without a guess of them.
// Control: the adversary is wrong about the end.
func TestGameNoiseRevealsFirstChunk(t *testing.T) {
	testtier.Slow(t)
	s := Shared()
	q, end := s.r.q, []byte("a public end")
	filler := bytes.Repeat([]byte("k"), s.r.blockPlain()-6)
	textWith := func(start uint64) []byte { return slices.Concat(le.AppendUint64(nil, start)[:6], filler, end) }
	const secret = 0x5ec2e7c0ffee
	key := elementOf(s, "key")
	body := key.encrypted(textWith(secret))
	noise := s.noiseOf(key, body, textWith(secret))

	// What the key adds to the second chunk is an affine function of the assumed start.
	padWith := func(start uint64) []uint64 {
		pad := make([]uint64, s.r.n)
		s.r.ntt.mulInverse(pad, s.r.h0(1, s.r.acquire()), s.solve(body, textWith(start), noise).v)
		return []uint64{pad[0] % q, pad[1] % q}
	}
	offset := padWith(0)
	slope := s.r.minus(padWith(1), offset)

	// The first coefficient gives a candidate for each of its 43 errors, and the second selects among them.
	solutions := func(end []byte) (found []uint64) {
		rest := s.withoutText(slices.Concat(body[s.r.blockBody():], make([]byte, s.r.blockBody())), slices.Concat(end, filler))
		rest = s.r.minus(rest[:2], offset)
		for e := range uint64(2*eta + 1) {
			start := mulMod((rest[0]+q+eta-e)%q, power(slope[0], q-2, q), q)
			if (rest[1]+q+eta-mulMod(start, slope[1], q))%q <= 2*eta {
				found = append(found, start)
			}
		}
		return found
	}
	if found := solutions(end); !slices.Equal(found, []uint64{secret}) {
		t.Errorf("the solutions are %x, want only the secret", found)
	}
	if found := solutions([]byte("another end!")); len(found) != 0 {
		t.Errorf("control: a wrong end has the solutions %x", found)
	}
}
