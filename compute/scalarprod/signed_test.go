package scalarprod

import (
	"bytes"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

// signedExchange runs the protocol through its encodings, at a scale of 10.
func signedExchange(t *testing.T, random source, maxEntry uint16, x []int16, ys ...[]int16) (request, state, response []byte) {
	t.Helper()
	var files [3]bytes.Buffer
	r, s, err := newSignedRequest(t.Context(), x, nil, maxEntry, 10, random)
	check(t, err)
	check(t, errors.Join(r.Encode(&files[0]), s.EncodeSecret(&files[1])))
	r, err = ReadRequest(bytes.NewReader(files[0].Bytes()))
	check(t, err)
	check(t, r.respondSigned(t.Context(), &files[2], each(ys...), random))
	return files[0].Bytes(), files[1].Bytes(), files[2].Bytes()
}

func openSigned(state, response []byte) ([]int64, error) {
	s, err := ReadState(bytes.NewReader(state))
	if err != nil {
		return nil, err
	}
	return s.OpenSigned(bytes.NewReader(response))
}

// The long tier checks 1,000 random vectors. Each maximum is the largest for its length and parameter set.
func TestSignedProductsAreExact(t *testing.T) {
	testtier.Slow(t)
	rng, random := rand.New(rand.NewPCG(3, 4)), seeded(2)
	for _, c := range []struct{ length, maxEntry, n, many int }{{15, 4, 640, 780}, {54, 10, 1024, 210}, {768, 687, 2048, 10}} {
		if p, err := chooseSignedParams(c.length, uint16(c.maxEntry), 1); err != nil || p.n != c.n {
			t.Fatalf("%+v: got n = %d, %v", c, p.n, err)
		}
		l := int16(c.maxEntry)
		vectors := [][]int16{slices.Repeat([]int16{-l}, c.length), slices.Repeat([]int16{l}, c.length), make([]int16, c.length)}
		for range testtier.Pick(t, 1, c.many) {
			v := make([]int16, c.length)
			for i := range v {
				v[i] = int16(rng.IntN(2*c.maxEntry+1)) - l
			}
			vectors = append(vectors, v)
		}
		compare := func(x []int16, ys [][]int16) {
			want := make([]int64, len(ys))
			for k, y := range ys {
				for i := range x {
					want[k] += int64(x[i]) * int64(y[i])
				}
			}
			_, state, response := signedExchange(t, random, uint16(l), x, ys...)
			if got, err := openSigned(state, response); err != nil || !slices.Equal(got, want) {
				t.Errorf("%+v: got %v, %v; want %v", c, got, err, want)
			}
		}
		compare(vectors[0], vectors[:3]) // the most noise, and the extreme products
		if testtier.Sampling(t) && c.n > 1024 {
			continue
		}
		compare(vectors[3], vectors)
	}
}

// maxSignedProduct must be exactly what the rule for decoding errors allows.
func TestSignedLimit(t *testing.T) {
	for _, length := range []int{1, 2, 384, 768, 1536, 100_000, MaxLength / 2} {
		l := uint16(math.Sqrt(float64(maxSignedProduct / length)))
		_, err := chooseSignedParams(length, l, 1)
		check(t, err)
		if _, err := chooseParams(2*length, 2*(l+1)); err == nil {
			t.Errorf("%d entries up to %d are refused, although their pairs fit", length, l+1)
		}
	}
}

// The requester tries to tell apart two vectors that have the same product with x, and different sums.
func TestGameSumOfY(t *testing.T) {
	distinguishes := func(_, state, response []byte) bool {
		s, err := ReadState(bytes.NewReader(state))
		check(t, err)
		decoded, err := s.open(bytes.NewReader(response))
		check(t, err)
		return decoded[0] != decoded[1]
	}
	if distinguishes(signedExchange(t, seeded(7), 2, []int16{1, 0}, []int16{1, -2}, []int16{1, 2})) {
		t.Error("the decoded value depends on more than the product")
	}
	if !distinguishes(exchange(t, seeded(7), 4, []uint16{3, 2}, []uint16{3, 0}, []uint16{3, 4})) {
		t.Error("control: the same entries, shifted by 2, should reveal the sum")
	}
}

func TestFrozenSignedFiles(t *testing.T) {
	request, state, response := signedExchange(t, seeded(0), 8, []int16{1, -2, 3}, []int16{4, 5, -6})
	for name, got := range map[string][]byte{"v2.request": request, "v2.state": state, "v2.response": response} {
		if !bytes.Equal(got, frozen(t, name)) {
			t.Errorf("the format of %s changed", name)
		}
	}
	if got, err := openSigned(frozen(t, "v2.state"), frozen(t, "v2.response")); err != nil || !slices.Equal(got, []int64{-24}) {
		t.Errorf("got %v, %v; want -24", got, err)
	}
}

func TestInvalidSignedVectors(t *testing.T) {
	for name, c := range map[string]struct {
		x               []int16
		maxEntry, scale uint16
	}{
		"empty":                  {nil, 1, 1},
		"too long":               {make([]int16, MaxLength/2+1), 1, 1},
		"maximum 0":              {[]int16{0}, 0, 1},
		"scale 0":                {[]int16{0}, 1, 0},
		"too low":                {[]int16{-2}, 1, 1},
		"too high":               {[]int16{2}, 1, 1},
		"product too large":      {make([]int16, 768), 688, 1},
		"twice the maximum is 2": {[]int16{0}, 1<<15 + 1, 1},
	} {
		if _, _, err := NewSignedRequest(t.Context(), c.x, nil, c.maxEntry, c.scale); !errors.Is(err, ErrVector) {
			t.Errorf("%s: got %v, want ErrVector", name, err)
		}
	}
	unsigned, err := ReadRequest(bytes.NewReader(frozen(t, "v1.request")))
	check(t, err)
	signed, err := ReadRequest(bytes.NewReader(frozen(t, "v2.request")))
	check(t, err)
	for name, err := range map[string]error{
		"short":            signed.RespondSigned(t.Context(), io.Discard, each([]int16{1})),
		"out of range":     signed.RespondSigned(t.Context(), io.Discard, each([]int16{0, 0, math.MinInt16})),
		"unsigned vector":  signed.Respond(t.Context(), io.Discard, each(make([]uint16, 6))),
		"unsigned request": unsigned.RespondSigned(t.Context(), io.Discard, each(make([]int16, 3))),
	} {
		if !errors.Is(err, ErrVector) {
			t.Errorf("%s: got %v, want ErrVector", name, err)
		}
	}
	if _, err := open(frozen(t, "v2.state"), frozen(t, "v2.response")); !errors.Is(err, ErrFormat) {
		t.Errorf("Open of a signed state: got %v, want ErrFormat", err)
	}
	if _, err := openSigned(frozen(t, "v1.state"), frozen(t, "v1.response")); !errors.Is(err, ErrFormat) {
		t.Errorf("OpenSigned of an unsigned state: got %v, want ErrFormat", err)
	}
}
