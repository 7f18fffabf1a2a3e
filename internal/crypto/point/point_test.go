package point

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/gtank/ristretto255"
)

// operands returns scalars, starting with 0, 1 and -1, and the same points in both
// implementations, of which the fourth is the identity.
func operands(t *testing.T, count int) (k []*ristretto255.Scalar, own []*Point, reference []*ristretto255.Element) {
	t.Helper()
	random := rand.NewChaCha8([32]byte{})
	for i := range count {
		b := make([]byte, 64)
		_, _ = random.Read(b)
		k = append(k, ristretto255.NewScalar().FromUniformBytes(b))
		if i == 3 {
			clear(b)
		}
		own, reference = append(own, new(Point).FromUniformBytes(b)), append(reference, ristretto255.NewElement().FromUniformBytes(b))
	}
	k[0].Zero()
	k[1].FromUniformBytes(append([]byte{1}, make([]byte, 63)...))
	k[2].Negate(k[1])
	return k, own, reference
}

func TestArithmeticEqualsPortable(t *testing.T) {
	k, p, e := operands(t, 256)
	same := func(what string, i int, got *Point, want *ristretto255.Element) {
		t.Helper()
		if !bytes.Equal(got.Encode(nil), want.Encode(nil)) {
			t.Errorf("%s %d: got %x, want %x", what, i, got.Encode(nil), want.Encode(nil))
		}
	}
	element := ristretto255.NewElement
	for i := range k {
		j := i / 2
		same("map", i, p[i], e[i])
		same("sum", i, new(Point).Add(p[i], p[j]), element().Add(e[i], e[j]))
		same("difference", i, new(Point).Subtract(p[i], p[j]), element().Subtract(e[i], e[j]))
		same("multiple", i, new(Point).ScalarMult(k[i], p[i]), element().ScalarMult(k[i], e[i]))
		same("multiple of the generator", i, new(Point).ScalarBaseMult(k[i]), element().ScalarBaseMult(k[i]))
		same("double multiple", i, new(Point).VarTimeDoubleScalarBaseMult(k[i], p[i], k[j]), element().VarTimeDoubleScalarBaseMult(k[i], e[i], k[j]))
	}
	for _, n := range []int{1, 2, 3, 4, 128, 256} { // the library changes its method at 190
		same("weighted sum of", n, new(Point).VarTimeMultiScalarMult(k[:n], p[:n]), element().VarTimeMultiScalarMult(k[:n], e[:n]))
	}
}

// recrypt compares its check values with Equal, and one element has several representations.
func TestEqualEqualsPortable(t *testing.T) {
	_, p, e := operands(t, 16)
	for i := range p {
		decoded := new(Point)
		if err := decoded.Decode(p[i].Encode(nil)); err != nil {
			t.Fatal(err)
		}
		for j := range p {
			if got, want := decoded.Equal(p[j]), e[i].Equal(e[j]); got != want {
				t.Errorf("points %d and %d: got %d, want %d", i, j, got, want)
			}
		}
	}
}

// Builds that disagreed on an encoding would disagree on who sent an invalid response.
func TestDecodeEqualsPortable(t *testing.T) {
	_, points, _ := operands(t, 6)
	inputs := [][]byte{nil, make([]byte, 31), make([]byte, 33)}
	for _, p := range points {
		inputs = append(inputs, p.Encode(nil))
		for bit := range 256 {
			b := p.Encode(nil)
			b[bit/8] ^= 1 << (bit % 8)
			inputs = append(inputs, b)
		}
	}
	for low := range 256 { // around the field's prime
		b := bytes.Repeat([]byte{0xff}, 32)
		b[0], b[31] = byte(low), 0x7f
		inputs = append(inputs, b)
	}
	for _, b := range inputs {
		var p Point
		valid := ristretto255.NewElement().Decode(b) == nil
		if err := p.Decode(b); (err == nil) != valid || valid && !bytes.Equal(p.Encode(nil), b) {
			t.Errorf("%x: error %v, valid %v", b, err, valid)
		}
	}
}
