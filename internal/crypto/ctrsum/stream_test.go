package ctrsum

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
)

// Calls of any size give the same result, whoever computes the sum, for more than one turn
// of the ring.
func TestStream(t *testing.T) {
	r := rand.NewChaCha8([32]byte{4})
	keys, src := randomKeys(r, 3), randomBytes(r, inlineSize+(2*pieces+3)*pieceSize+77)
	want := make([]byte, len(src))
	newKeys(keys, false).XOR(want, src, 0)
	backends(t, func(t *testing.T, kernel bool) {
		for _, parallel := range []bool{false, true} {
			s, got, sizes := newStream(newKeys(keys, kernel), parallel), make([]byte, len(src)), rand.New(r)
			for at := 0; at < len(src); {
				end := min(at+sizes.IntN(1<<sizes.IntN(21)), len(src))
				s.XORKeyStream(got[at:], src[at:end])
				at = end
			}
			if !bytes.Equal(got, want) || (s.ahead != nil) != parallel {
				t.Errorf("parallel %v: %d pieces, equal %v", parallel, len(s.ahead), bytes.Equal(got, want))
			}
			s.Wipe()
		}
	})
}

// runningAhead returns a Stream with pieces under way.
func runningAhead(t *testing.T, kernel bool) *Stream {
	s, b := newStream(newKeys(randomKeys(rand.NewChaCha8([32]byte{5}), minKeysAhead), kernel), true), make([]byte, inlineSize)
	if s.XORKeyStream(b, b); s.ahead != nil {
		t.Fatal("a short stream has buffers")
	}
	if s.XORKeyStream(b, b[:pieceSize+1]); s.ahead == nil {
		t.Fatal("nothing is computed ahead")
	}
	return s
}

// synctest.Test fails if a goroutine remains.
func TestAbandonedStreamLeavesNoGoroutine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { runningAhead(t, accelerated) })
}

func TestWipe(t *testing.T) {
	backends(t, func(t *testing.T, kernel bool) {
		s := runningAhead(t, kernel)
		ahead, schedules := s.ahead, s.keys.schedules
		s.Wipe()
		s.Wipe()
		if slices.ContainsFunc(ahead, func(p piece) bool { return !bytes.Equal(p.sum, make([]byte, pieceSize)) }) {
			t.Error("keystream remains")
		}
		if !slices.Equal(schedules, make([]schedule, len(schedules))) || s.keys.blocks != nil || s.portable != nil {
			t.Error("round keys remain")
		}
		if b := make([]byte, 1); !panics(func() { s.XORKeyStream(b, b) }) {
			t.Error("a wiped stream is used")
		}
	})
}

func TestStreamAllocations(t *testing.T) {
	b := make([]byte, pieceSize)
	backends(t, func(t *testing.T, kernel bool) {
		s := newStream(newKeys(make([][KeySize]byte, 10), kernel), false)
		if n := testing.AllocsPerRun(10, func() { s.XORKeyStream(b, b) }); n != 0 {
			t.Errorf("%v allocations in the caller's goroutine", n)
		}
	})
	if accelerated {
		s := runningAhead(t, true)
		defer s.Wipe()
		if n := testing.AllocsPerRun(100, func() { s.XORKeyStream(b, b) }); n > 2 {
			t.Errorf("%v allocations for a piece, want its channel and its goroutine", n)
		}
	}
}
