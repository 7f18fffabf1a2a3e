package dprf

import (
	"crypto/rand"
	"testing"

	"github.com/gtank/ristretto255"

	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/testtier"
)

func randomDDHShare(t testing.TB, node int) *DDHShare {
	t.Helper()
	var wideBytes [64]byte
	_, _ = rand.Read(wideBytes[:])
	s, err := NewDDHShare(Params{N: 5, T: 3}, node, secret.New(ristretto255.NewScalar().FromUniformBytes(wideBytes[:]).Encode(nil)))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// rotationStatement is a true statement about count items.
func rotationStatement(t testing.TB, count int) (from, to *DDHShare, st *RotationStatement) {
	t.Helper()
	from, to = randomDDHShare(t, 2), randomDDHShare(t, 2)
	old, made := make([][IDSize]byte, count), make([][IDSize]byte, count)
	for i := range old {
		_, _ = rand.Read(old[i][:])
		_, _ = rand.Read(made[i][:])
	}
	st = &RotationStatement{Suite: 3, Epoch: 1, NewEpoch: 2, Generation: 4, Node: 2, Public: from.PublicShare(), NewPublic: to.PublicShare(),
		Old: NewInputs(old), New: NewInputs(made)}
	st.Values = Difference(from, to, st.Old, st.New)
	return from, to, st
}

// The proof of a rotation holds for its statement and for no other, for a batch of one
// too, and wrong values do not cancel.
func TestGameRotationProof(t *testing.T) {
	most := testtier.Pick(t, 30, 300)
	for _, count := range []int{1, 2, most} {
		from, to, st := rotationStatement(t, count)
		proof := ProveDifference(from, to, st)
		values, ok := st.Verify(proof[:])
		if !ok || len(values) != count {
			t.Fatal("a true statement does not verify")
		}
		for i, v := range values { // the value is what it should be
			want := ristretto255.NewElement().ScalarMult(&to.k, st.New.elements()[i])
			if want.Subtract(want, ristretto255.NewElement().ScalarMult(&from.k, st.Old.elements()[i])).Equal(v) != 1 {
				t.Fatal("another value")
			}
		}
		other := randomDDHShare(t, 2)
		for what, change := range map[string]func(*RotationStatement){
			"keyset": func(s *RotationStatement) { s.Keyset[0] ^= 1 }, "suite": func(s *RotationStatement) { s.Suite++ },
			"epoch": func(s *RotationStatement) { s.Epoch++ }, "new epoch": func(s *RotationStatement) { s.NewEpoch++ },
			"generation": func(s *RotationStatement) { s.Generation++ }, "node": func(s *RotationStatement) { s.Node++ },
			"old share": func(s *RotationStatement) { s.Public = other.public }, "new share": func(s *RotationStatement) { s.NewPublic = other.public },
			"shares swapped": func(s *RotationStatement) { s.Public, s.NewPublic = s.NewPublic, s.Public },
			"inputs swapped": func(s *RotationStatement) { s.Old, s.New = s.New, s.Old },
			"a value":        func(s *RotationStatement) { s.Values[count-1] = other.public },
		} {
			lie := *st
			lie.Values = append([][ElementSize]byte(nil), st.Values...)
			change(&lie)
			if lie.seed() == st.seed() {
				t.Errorf("%s is not hashed", what)
			}
			if _, ok := lie.Verify(proof[:]); ok {
				t.Errorf("verifies with another %s", what)
			}
			// A prover that proves the false statement honestly fails as well.
			forged := ProveDifference(from, to, &lie)
			if _, ok := lie.Verify(forged[:]); ok && what != "keyset" && what != "suite" && what != "epoch" && what != "new epoch" && what != "generation" && what != "node" {
				t.Errorf("a false statement is proven: %s", what)
			}
		}
		for at := range proof {
			bad := proof
			bad[at] ^= 1
			if _, ok := st.Verify(bad[:]); ok {
				t.Errorf("byte %d of the proof changed", at)
			}
		}
	}
	// Two wrong values whose errors cancel.
	from, to, st := rotationStatement(t, 2)
	d := ristretto255.NewElement().ScalarBaseMult(&from.k)
	v0, _ := ParseElement(st.Values[0][:])
	v1, _ := ParseElement(st.Values[1][:])
	right := ristretto255.NewElement().Add(v0, v1)
	v0, v1 = ristretto255.NewElement().Add(v0, d), ristretto255.NewElement().Subtract(v1, d)
	v0.Encode(st.Values[0][:0])
	v1.Encode(st.Values[1][:0])
	proof := ProveDifference(from, to, st)
	if _, ok := st.Verify(proof[:]); ok {
		t.Error("wrong values cancel")
	}
	// Control: with equal weights the composite of the wrong values is that of the right.
	if ristretto255.NewElement().Add(v0, v1).Equal(right) != 1 {
		t.Error("control")
	}
}

// The nonces of a rotation's proof are hashed from both shares, the randomness and the
// statement: a random number generator that repeats itself does not give the shares
// away. With the randomness alone two answers would.
func TestGameRotationNonce(t *testing.T) {
	from, to, st := rotationStatement(t, 2)
	other := *st
	other.Generation++
	var system [32]byte
	recover := func(p, q [RotationProofSize]byte, at int, k *ristretto255.Scalar) bool {
		var c1, c2, z1, z2 ristretto255.Scalar
		if c1.Decode(p[:32]) != nil || c2.Decode(q[:32]) != nil || z1.Decode(p[at:at+32]) != nil || z2.Decode(q[at:at+32]) != nil {
			t.Fatal("decode")
		}
		num, den := ristretto255.NewScalar().Subtract(&z1, &z2), ristretto255.NewScalar().Subtract(&c2, &c1)
		return ristretto255.NewScalar().Multiply(num, ristretto255.NewScalar().Invert(den)).Equal(k) == 1
	}
	p, q := proveDifference(from, to, st, &system), proveDifference(from, to, &other, &system)
	if recover(p, q, 32, &from.k) || recover(p, q, 64, &to.k) {
		t.Error("equal randomness gives a share away")
	}
	if proveDifference(from, to, st, &system) != p {
		t.Error("control: the randomness is not the given one")
	}
	// Control: a nonce that is the randomness alone.
	weak := func(st *RotationStatement) (proof [RotationProofSize]byte) {
		seed := st.seed()
		w := weights(&seed, 2)
		a, b := weighted(w, st.Old.points), weighted(w, st.New.points)
		c := linear(&from.k, &to.k, a, b)
		r := wide("control", system[:])
		e := wide(labelRotationChallenge, seed[:], a.Encode(nil), b.Encode(nil), c.Encode(nil),
			ristretto255.NewElement().ScalarBaseMult(r).Encode(nil), ristretto255.NewElement().ScalarBaseMult(r).Encode(nil), linear(r, r, a, b).Encode(nil))
		e.Encode(proof[:0])
		response(e, r, &from.k).Encode(proof[:32])
		response(e, r, &to.k).Encode(proof[:64])
		if _, ok := st.Verify(proof[:]); !ok {
			t.Fatal("control: the weak proof does not verify")
		}
		return proof
	}
	if p, q := weak(st), weak(&other); !recover(p, q, 32, &from.k) || !recover(p, q, 64, &to.k) {
		t.Error("control: the shares are not recovered")
	}
}

func BenchmarkRotation(b *testing.B) {
	from, to, st := rotationStatement(b, 128)
	proof := ProveDifference(from, to, st)
	b.Run("difference", func(b *testing.B) {
		for b.Loop() {
			Difference(from, to, st.Old, st.New)
		}
	})
	b.Run("prove", func(b *testing.B) {
		for b.Loop() {
			ProveDifference(from, to, st)
		}
	})
	b.Run("verify", func(b *testing.B) {
		for b.Loop() {
			st.Verify(proof[:])
		}
	})
}
