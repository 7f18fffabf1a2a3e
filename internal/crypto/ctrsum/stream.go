package ctrsum

import (
	"crypto/cipher"
	"crypto/subtle"
	"fmt"
	"runtime"
)

const (
	// pieceSize is large enough that waking another core costs little beside the piece.
	pieceSize = 256 << 10
	pieces    = 8
	// inlineSize is how much of a stream needs no buffers or goroutines. It is as much as
	// is computed ahead, so that at most half of the work is for bytes past the end.
	inlineSize = pieces * pieceSize
	// minKeysAhead is the number of keys from which the extra pass over a piece pays.
	minKeysAhead = 4
)

// A Stream is the sum of the keystreams in order, as a cipher.Stream.
//
// For a long stream with many keys it computes the sum ahead on other cores. That needs
// none of the data, so the caller reads no earlier than it otherwise would. Each goroutine
// ends with its piece, so an abandoned Stream leaves none behind. Not safe for concurrent use.
type Stream struct {
	keys     *Keys
	portable []cipher.Stream // kept between calls, because each has a copy of its round keys
	parallel bool
	off      uint64 // of the next byte that is neither used nor ordered

	ahead   []piece // a ring; empty while the caller computes the sum
	current int     // index in ahead
}

// A piece is a part of the sum. It is zero before it is computed and after it is used.
type piece struct {
	sum  []byte
	used int
	done chan struct{} // closed when sum is computed
}

// NewStream starts at byte zero. It does not retain keys.
func NewStream(keys ...[KeySize]byte) *Stream {
	return newStream(NewKeys(keys...), len(keys) >= minKeysAhead && runtime.GOMAXPROCS(0) > 1)
}

func newStream(k *Keys, parallel bool) *Stream {
	s := &Stream{keys: k, parallel: parallel}
	if len(k.blocks) > 0 {
		s.portable = k.streams(0)
	}
	return s
}

// XORKeyStream implements cipher.Stream.
func (s *Stream) XORKeyStream(dst, src []byte) {
	s.keys.check(dst, src)
	if s.parallel && s.ahead == nil && s.off >= inlineSize {
		s.ahead = make([]piece, pieces)
		for i := range s.ahead {
			s.ahead[i].sum = make([]byte, pieceSize)
			s.order(&s.ahead[i])
		}
	}
	switch {
	case s.ahead != nil:
		s.xorAhead(dst, src)
		return
	case s.portable != nil:
		xorEach(s.portable, dst, src)
	default:
		s.keys.XOR(dst, src, s.off)
	}
	s.off += uint64(len(src))
}

// order has the next part of the sum computed into p.
func (s *Stream) order(p *piece) {
	keys, sum, off, done := s.keys, p.sum, s.off, make(chan struct{})
	go func() {
		keys.XOR(sum, sum, off)
		close(done)
	}()
	p.used, p.done = 0, done
	s.off += pieceSize
}

func (s *Stream) xorAhead(dst, src []byte) {
	for len(src) > 0 {
		p := &s.ahead[s.current]
		<-p.done
		n := subtle.XORBytes(dst, src, p.sum[p.used:])
		clear(p.sum[p.used:][:n])
		dst, src = dst[n:], src[n:]
		if p.used += n; p.used == pieceSize {
			s.order(p)
			s.current = (s.current + 1) % pieces
		}
	}
}

// Wipe waits for the pieces under way, and overwrites them and the keys as Keys.Wipe does.
// XORKeyStream panics afterwards.
func (s *Stream) Wipe() {
	for _, p := range s.ahead {
		<-p.done
		clear(p.sum)
	}
	s.ahead, s.portable = nil, nil
	s.keys.Wipe()
}

// Format redacts under every verb.
func (s *Stream) Format(f fmt.State, verb rune) { s.keys.Format(f, verb) }
