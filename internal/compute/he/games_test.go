package he

import (
	"bytes"
	"math"
	"math/big"
	"slices"
	"testing"

	"github.com/tuneinsight/lattigo/v6/ring"

	"github.com/tae/tae/internal/secret"
)

var secretRows = []int64{5200, -17, 99}

// shareOf returns the one share that t-1 nodes lack. They can subtract all others.
func shareOf(id byte) Share { return Share{ID: KeyID{id}, Seed: secret.New(make([]byte, 32))} }

func decode(b []byte) ring.Poly { return Must(sumEncoded([][]byte{b[:PolySize]}, N)) }

func minus(a, b ring.Poly) ring.Poly {
	d := ringQ().NewPoly()
	ringQ().Sub(a, b, d)
	return d
}

// constant returns a constant polynomial in NTT form.
func constant(v uint64) ring.Poly {
	p := ringQ().NewPoly()
	ringQ().AddScalar(p, v, p)
	return p
}

// revealsSecret reports whether p is s_D modulo T.
func revealsSecret(s Share, p ring.Poly) bool {
	crt := newCRT()
	for k, want := range sampleSmall(s.hash(labelSecret).Sum(), ternary) {
		if centered(new(big.Int).Mod(crt.coefficient(p, k), big.NewInt(T)).Uint64()) != want {
			return false
		}
	}
	return true
}

func revealsRows(parts ...[]byte) bool {
	rows, err := Open(parts, false)
	return err == nil && slices.Equal(rows[:len(secretRows)], secretRows)
}

func TestGames(t *testing.T) {
	if testing.Short() {
		t.Skip("ring arithmetic is slow under the race detector")
	}
	s := shareOf(1)
	key := KeyOf([]Share{s})
	column := ColumnOf(key.Encrypt(secretRows))
	scaled := func(k int64, sum bool, c Column) *Result {
		return Must(Evaluate([]Term{{k, []int{0}}}, sum, []Column{c}, Never))
	}
	flood := func(r *Result) ring.Poly { return minus(minus(decode(s.Part(r)), r.c0), s.times(r.c1)) }

	for name, wins := range map[string]func(weakened bool) bool{
		"chosen a": func(weakened bool) bool {
			b := s.Public()
			if weakened {
				b = s.public(constant(T - 1))
			}
			return revealsSecret(s, decode(b))
		},
		"second a": func(weakened bool) bool {
			a, other, second := s.ID.uniform(), shareOf(2).ID.uniform(), shareOf(2).Public()
			if weakened {
				second = s.public(other)
			}
			linear := s.times(minus(other, a)) // without noise, a division yields s_D
			return minus(decode(s.Public()), decode(second)).Equal(&linear)
		},
		"rogue part": func(weakened bool) bool {
			own := Share{ID: s.ID, Seed: secret.New(bytes.Repeat([]byte{1}, 32))}
			part := own.Public()
			if weakened {
				part = appendPoly(nil, minus(decode(part), decode(s.Public())), N)
			}
			return revealsRows(own.Part(scaled(1, false, ColumnOf(Must(NewPublicKey(s.ID, [][]byte{s.Public(), part})).Encrypt(secretRows)))))
		},
		"reused seeds": func(weakened bool) bool {
			pieces := Must(key.Encrypt(secretRows))
			if weakened {
				pieces = Must(key.encrypt(secretRows, func() [32]byte { return [32]byte{7} }))
			}
			return minus(decode(pieces[0]), decode(pieces[1])).Coeffs[0][0] == residue(Must(encodeRows(secretRows))[0], moduli[0])
		},
		"chosen ciphertext": func(weakened bool) bool {
			r := scaled(1, false, column)
			if weakened {
				r = newResult(ciphertext{constant(0), constant(1)}, false)
			}
			return revealsSecret(s, minus(decode(s.Part(r)), r.c0))
		},
		"averaging over retries": func(weakened bool) bool {
			const tries = 4
			sum := ringQ().NewPoly()
			for try := range byte(tries) {
				r := scaled(1, false, column)
				if weakened {
					r.digest[0] = try
				}
				ringQ().Add(sum, flood(r), sum)
			}
			var variance float64
			for _, v := range coefficients(sum, tries*T*0x1p298) {
				variance += v * v / N
			}
			return variance < 1.0/6
		},
		"one flood on two ciphertexts": func(weakened bool) bool {
			a, b := scaled(1, false, column), scaled(2, false, column)
			if weakened {
				b.digest = a.digest
			}
			linear := s.times(minus(a.c1, b.c1))
			return minus(minus(decode(s.Part(a)), a.c0), minus(decode(s.Part(b)), b.c0)).Equal(&linear)
		},
		"rows of a sum": func(weakened bool) bool {
			r := scaled(1, true, column)
			r.sum = !weakened
			part := s.Part(r)
			return revealsRows(part) || !weakened && len(part) != 48
		},
		"noise above the flood": func(weakened bool) bool {
			term := Term{MaxValue, make([]int, MaxDegree+2)}
			r, err := Evaluate([]Term{term}, false, []Column{column}, Never)
			if err != nil {
				r = Must(Evaluate([]Term{{MaxValue, term.Factors[:MaxDegree]}}, false, []Column{column}, Never))
			}
			if weakened {
				e := newEvaluator()
				e.start(MaxValue, &column)
				for range MaxDegree {
					e.multiply(&column)
				}
				r = newResult(e.value, false)
			}
			return math.Log2(slices.Max(coefficients(minus(decode(s.Part(r)), flood(r)), T))) > noiseBits(MaxDegree, MaxTerms)
		},
		"ill-formed table opens another batch": func(weakened bool) bool {
			attacked := shareOf(2)
			if weakened {
				attacked = s
			}
			zero := newCiphertext()
			part := attacked.Part(scaled(1, false, Column{[Pieces]*ciphertext{{constant(0), constant(1)}, &zero, &zero, &zero, &zero, &zero}}))
			if !revealsSecret(attacked, decode(part)) {
				t.Error("an ill-formed table should reveal its own secret")
			}
			return revealsRows(attacked.Part(scaled(1, false, column)))
		},
	} {
		if wins(false) {
			t.Errorf("%s: the adversary wins", name)
		}
		if !wins(true) {
			t.Errorf("%s: the attack fails even without the rule", name)
		}
	}
}

func TestMalformedPiece(t *testing.T) {
	for _, piece := range [][]byte{nil, bytes.Repeat([]byte{0x10}, PieceSize)} {
		if new(Column).Set(0, piece) == nil {
			t.Errorf("accepted %d bytes", len(piece))
		}
	}
}
