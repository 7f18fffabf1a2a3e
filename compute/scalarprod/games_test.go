package scalarprod

import (
	"bytes"
	"math/big"
	"slices"
	"testing"
)

// The responder guesses x and recomputes u from the public seed.
func TestGameGuessOfX(t *testing.T) {
	x := []uint16{1, 0, 1, 1}
	confirms := func(random source) bool {
		r, _, err := newRequest(t.Context(), x, nil, 1, random)
		check(t, err)
		known := bytes.NewReader(r.seed[:])
		guess, _, err := newRequest(t.Context(), x, nil, 1, func(b []byte) { _, _ = known.Read(b) })
		check(t, err)
		return bytes.Equal(guess.u, r.u)
	}
	if confirms(seeded(4)) {
		t.Error("the request confirms a guess of x")
	}
	if !confirms(func(b []byte) { clear(b) }) {
		t.Error("control: zero padding should confirm the guess")
	}
}

// The requester knows that y is zero in the padding, and eliminates t modulo 2.
func TestGameSolveForY(t *testing.T) {
	y := slices.Repeat([]uint16{1, 0, 0, 1}, 16)
	r, _, err := newRequest(t.Context(), make([]uint16, len(y)), nil, 1, seeded(5))
	check(t, err)
	p := r.params
	recovered := func(random source) []uint16 {
		var response bytes.Buffer
		check(t, r.respond(t.Context(), &response, each(y), random))
		c := response.Bytes()[len(responseMagic)+1+len(checksum{})+1:]
		var equations []*big.Int // bit 0 is c2, the others are the column
		check(t, r.expandMatrix(t.Context(), func(first int, piece []byte) {
			if first > len(y)+p.n+64 {
				return
			}
			for column := range slices.Chunk(piece, p.columnBytes()) {
				e := big.NewInt(int64(p.get(c, len(equations)) & 1))
				for i := range p.n {
					e.SetBit(e, i+1, uint(p.get(column, i)&1))
				}
				equations = append(equations, e)
			}
		}))
		pivots, guess := map[int]*big.Int{}, make([]uint16, len(y))
		for j, e := range slices.Backward(equations) {
			for pivots[e.BitLen()] != nil {
				e.Xor(e, pivots[e.BitLen()])
			}
			if j < len(y) {
				guess[j] = uint16(e.Bit(0)) // the scale is odd at this length
			} else if e.BitLen() > 1 {
				pivots[e.BitLen()] = e
			}
		}
		return guess
	}
	random := seeded(6)
	if slices.Equal(recovered(random), y) {
		t.Error("linear algebra recovers y")
	}
	noNoise := func(b []byte) {
		if random(b); len(b) != p.columnBytes() {
			copy(b, bytes.Repeat([]byte{0xff}, len(b))) // above every entry of the table
		}
	}
	if !slices.Equal(recovered(noNoise), y) {
		t.Error("control: without noise, linear algebra should recover y")
	}
}
