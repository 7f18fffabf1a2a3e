package he

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"math/bits"

	"github.com/tuneinsight/lattigo/v6/ring"
)

const (
	errorBits = 21  // coins on each side of the centered binomial distribution
	floodBits = 298 // the flood is uniform in [-2^floodBits, 2^floodBits)
)

// A stream yields the 64-bit words of AES-256-CTR.
type stream struct {
	ctr  cipher.Stream
	buf  [4096]byte
	rest []byte
}

func newStream(seed [32]byte) *stream {
	block, _ := aes.NewCipher(seed[:]) // the key size is valid
	clear(seed[:])
	return &stream{ctr: cipher.NewCTR(block, make([]byte, aes.BlockSize))}
}

func (s *stream) word() uint64 {
	if len(s.rest) == 0 {
		s.wipe()
		s.rest = s.buf[:]
		s.ctr.XORKeyStream(s.rest, s.rest)
	}
	w := binary.BigEndian.Uint64(s.rest)
	s.rest = s.rest[8:]
	return w
}

func (s *stream) wipe() { clear(s.buf[:]) }

func ternary(w uint64) int64 { return int64(w%3) - 1 }

func binomial(w uint64) int64 {
	const mask = 1<<errorBits - 1
	return int64(bits.OnesCount64(w&mask) - bits.OnesCount64(w>>errorBits&mask))
}

func sampleSmall(seed [32]byte, distribution func(uint64) int64) []int64 {
	words, small := newStream(seed), make([]int64, N)
	defer words.wipe()
	for k := range small {
		small[k] = distribution(words.word())
	}
	return small
}

// setSecret sets p to a ternary polynomial in NTT and Montgomery form.
func setSecret(p ring.Poly, seed [32]byte) {
	small := sampleSmall(seed, ternary)
	defer clear(small)
	for i, limb := range p.Coeffs {
		for k, v := range small {
			limb[k] = residue(v, moduli[i])
		}
	}
	ringQ().NTT(p, p)
	ringQ().MForm(p, p)
}

// addError adds T times an error polynomial.
func addError(p ring.Poly, seed [32]byte) {
	small := sampleSmall(seed, binomial)
	defer clear(small)
	for i, s := range ringQ().SubRings {
		addScaled(s, p.Coeffs[i], small, T)
	}
}

// addFlood adds T times the flood to the first width coefficients.
func addFlood(p ring.Poly, seed [32]byte, width int) {
	words := newStream(seed)
	defer words.wipe()
	var places [5][]int64 // in base 2^60, highest first
	for d := range places {
		places[d] = make([]int64, width)
		defer clear(places[d])
	}
	for k := range width {
		places[0][k] = int64(words.word()>>5) - 1<<(floodBits-4*60)
		for _, place := range places[1:] {
			place[k] = int64(words.word() >> 4)
		}
	}
	for i, s := range ringQ().SubRings {
		weight := uint64(T)
		for d := len(places) - 1; d >= 0; d-- {
			addScaled(s, p.Coeffs[i], places[d], weight)
			weight = ring.BRed(weight, 1<<60%s.Modulus, s.Modulus, s.BRedConstant)
		}
	}
}

func sampleUniform(seed [32]byte) ring.Poly {
	words, p := newStream(seed), ringQ().NewPoly()
	for i, limb := range p.Coeffs {
		for k := 0; k < N; {
			if limb[k] = words.word() >> 4; limb[k] < moduli[i] {
				k++
			}
		}
	}
	return p
}
