package scalarprod

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

func seeded(seed byte) source { return keyStream([32]byte{seed}) }

func each[T uint16 | int16](vectors ...[]T) iter.Seq2[[]T, error] {
	return func(yield func([]T, error) bool) {
		for _, v := range vectors {
			if !yield(v, nil) {
				return
			}
		}
	}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// exchange runs the protocol through its encodings.
func exchange(t testing.TB, random source, maxEntry uint16, x []uint16, ys ...[]uint16) (request, state, response []byte) {
	t.Helper()
	var files [3]bytes.Buffer
	r, s, err := newRequest(t.Context(), x, nil, maxEntry, random)
	check(t, err)
	check(t, errors.Join(r.Encode(&files[0]), s.EncodeSecret(&files[1])))
	r, err = ReadRequest(bytes.NewReader(files[0].Bytes()))
	check(t, err)
	check(t, r.respond(t.Context(), &files[2], each(ys...), random))
	return files[0].Bytes(), files[1].Bytes(), files[2].Bytes()
}

func open(state, response []byte) ([]uint64, error) {
	s, err := ReadState(bytes.NewReader(state))
	if err != nil {
		return nil, err
	}
	return s.Open(bytes.NewReader(response))
}

// The long tier checks over 1,000 products of random vectors, and crosses a batch.
func TestProductsAreExact(t *testing.T) {
	testtier.Slow(t)
	rng, random := rand.New(rand.NewPCG(1, 2)), seeded(1)
	for _, c := range []struct {
		length   int
		maxEntry uint16
		n, many  int
	}{{1, 1, 640, 50}, {1900, 1, 640, 500}, {100, 15, 1024, 300}, {43000, 1, 1024, 150}, {1000, 255, 2048, 35}} {
		if p, err := chooseParams(c.length, c.maxEntry); err != nil || p.n != c.n {
			t.Fatalf("%+v: n = %d, %v", c, p.n, err)
		}
		vectors := [][]uint16{make([]uint16, c.length), slices.Repeat([]uint16{c.maxEntry}, c.length)}
		for range testtier.Pick(t, 2, c.many) {
			v := make([]uint16, c.length)
			for i := range v {
				v[i] = uint16(rng.IntN(int(c.maxEntry) + 1))
			}
			vectors = append(vectors, v)
		}
		kinds := []int{0, 1, 2}
		if c.n > 640 {
			kinds = testtier.Sample(t, []int{1}, kinds) // the largest entries make the most noise
		}
		for _, kind := range kinds {
			x := vectors[kind]
			ys := vectors
			if kind < 2 {
				ys = vectors[:3]
			}
			want := make([]uint64, len(ys))
			for k, y := range ys {
				for i := range x {
					want[k] += uint64(x[i]) * uint64(y[i])
				}
			}
			_, state, response := exchange(t, random, c.maxEntry, x, ys...)
			if got, err := open(state, response); err != nil || !slices.Equal(got, want) {
				t.Errorf("%+v, x %d: %v, %v; want %v", c, kind, got, err, want)
			}
		}
	}
}

func TestInvalidVectors(t *testing.T) {
	for name, c := range map[string]struct {
		x        []uint16
		maxEntry uint16
	}{
		"empty":             {nil, 1},
		"too long":          {make([]uint16, MaxLength+1), 1},
		"maximum 0":         {[]uint16{0}, 0},
		"out of range":      {[]uint16{2}, 1},
		"product too large": {make([]uint16, 50000), 255},
	} {
		if _, _, err := NewRequest(t.Context(), c.x, c.maxEntry); !errors.Is(err, ErrVector) {
			t.Errorf("%s: %v", name, err)
		}
	}
	r, s, err := NewRequest(t.Context(), []uint16{1, 0}, 1)
	check(t, err)
	for _, ys := range [][][]uint16{nil, {{1}}, {{1, 1}, {1, 2}}} {
		var partial bytes.Buffer
		if err := r.Respond(t.Context(), &partial, each(ys...)); !errors.Is(err, ErrVector) {
			t.Errorf("%v: %v", ys, err)
		}
		if _, err := s.Open(&partial); !errors.Is(err, ErrFormat) {
			t.Errorf("%v: opening the partial response: %v", ys, err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := r.Respond(ctx, io.Discard, each([]uint16{1, 1})); !errors.Is(err, context.Canceled) {
		t.Errorf("canceled: %v", err)
	}
}

func TestStateIsRedactedAndWiped(t *testing.T) {
	_, state, response := exchange(t, seeded(1), 1, []uint16{1}, []uint16{1})
	s, err := ReadState(bytes.NewReader(state))
	check(t, err)
	if got := fmt.Sprintf("%v %#v", s, *s); got != "[redacted] [redacted]" {
		t.Errorf("printed %.80s", got)
	}
	x := s.x.Expose()
	s.Wipe()
	if _, err := s.Open(bytes.NewReader(response)); err == nil || slices.Max(x) != 0 {
		t.Errorf("after Wipe: %v, largest byte %d", err, slices.Max(x))
	}
}
