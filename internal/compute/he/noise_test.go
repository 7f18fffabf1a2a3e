package he

import (
	"math"
	"math/big"
	"testing"

	"github.com/tuneinsight/lattigo/v6/ring"
)

// noiseBits bounds the noise of a result, in bits above T.
func noiseBits(degree, terms int) float64 {
	const fresh = errorBits * (2*N*MaxKeys + 1)
	v := T / 2.0 * (T/2.0 + digits*T*fresh)
	for range degree - 1 {
		v = N*T*v/2 + Pieces*N*0x1p120*T*fresh
	}
	return math.Log2(float64(terms) * v / T)
}

func TestNoiseBound(t *testing.T) {
	noise := noiseBits(MaxDegree, MaxTerms)
	if distance := noise + math.Log2(N) - (floodBits + 1); noise > 234.4 || distance > -50 {
		t.Errorf("noise 2^%.1f, statistical distance 2^%.1f", noise, distance)
	}
	if q, _ := ringQ().Modulus().Float64(); T*(math.Exp2(noise)+MaxKeys*math.Exp2(floodBits)) >= q/2 || q > 0x1p438 {
		t.Errorf("Q = %g does not fit", q)
	}
	if noiseBits(MaxDegree+1, 1) < floodBits || noiseBits(MaxDegree, 2*MaxTerms)+math.Log2(N)-(floodBits+1) < -50 {
		t.Error("control: the bound also holds beyond the limits")
	}
}

func coefficients(p ring.Poly, unit float64) []float64 {
	values, crt := make([]float64, N), newCRT()
	for k := range values {
		v, _ := crt.coefficient(p, k).Float64()
		values[k] = v / unit
	}
	return values
}

func TestSamplers(t *testing.T) {
	secret, noise, flood := ringQ().NewPoly(), ringQ().NewPoly(), ringQ().NewPoly()
	setSecret(secret, [32]byte{1})
	ringQ().IMForm(secret, secret)
	ringQ().INTT(secret, secret)
	addError(noise, [32]byte{2})
	addFlood(flood, [32]byte{3}, N)
	q, _ := ringQ().Modulus().Float64()
	for name, c := range map[string]struct {
		values          []float64
		limit, variance float64
	}{
		"ternary": {coefficients(secret, 1), 1, 2.0 / 3},
		"error":   {coefficients(noise, T), 21, 10.5},
		"flood":   {coefficients(flood, T*0x1p298), 1, 1.0 / 3},
		"uniform": {coefficients(sampleUniform([32]byte{4}), q/2), 1, 1.0 / 3},
	} {
		var mean, variance, largest float64
		for _, v := range c.values {
			mean, variance, largest = mean+v/N, variance+v*v/N, max(largest, math.Abs(v))
		}
		if largest > c.limit || math.Abs(mean) > 4*math.Sqrt(c.variance/N) || math.Abs(variance/c.variance-1) > 0.04 {
			t.Errorf("%s: largest %g, mean %g, variance %g", name, largest, mean, variance)
		}
	}
}

// The moments cannot see the low digits, which are the ones that hide the noise.
func TestFloodHasAllDigits(t *testing.T) {
	p, words, crt := ringQ().NewPoly(), newStream([32]byte{}), newCRT()
	addFlood(p, [32]byte{}, N)
	for k := range N {
		want := big.NewInt(int64(words.word()>>5) - 1<<58)
		for range 4 {
			want.Add(want.Lsh(want, 60), big.NewInt(int64(words.word()>>4)))
		}
		if want.Mul(want, big.NewInt(T)).Cmp(crt.coefficient(p, k)) != 0 {
			t.Fatalf("coefficient %d differs", k)
		}
	}
}

// Stored tables depend on the library's choice of the root of unity.
func TestSlotOrder(t *testing.T) {
	const psi = 3590387456124236
	x := make([]uint64, N)
	x[1] = 1
	ringT().NTT(x, x)
	if x[0] != psi || x[1] != ring.ModExp(psi, N+1, T) || x[N/2] != ring.ModExp(psi, 3, T) {
		t.Error(x[0], x[1], x[N/2])
	}
}
