package ctrsum

import (
	"bytes"
	"crypto/aes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
)

// windowSize is how many bytes share a table.
const windowSize = len(table{}) * aes.BlockSize

func randomBytes(r *rand.ChaCha8, n int) []byte {
	b := make([]byte, n)
	_, _ = r.Read(b)
	return b
}

func randomKeys(r *rand.ChaCha8, n int) [][KeySize]byte {
	keys := make([][KeySize]byte, n)
	for i := range keys {
		_, _ = r.Read(keys[i][:])
	}
	return keys
}

// backends runs f for crypto/cipher and, where the processor has it, for the kernel.
func backends[T interface{ Run(string, func(T)) bool }](t T, f func(t T, kernel bool)) {
	t.Run("portable", func(t T) { f(t, false) })
	if accelerated {
		t.Run("kernel", func(t T) { f(t, true) })
	}
}

// reference is the definition, one block of one key at a time.
func reference(t *testing.T, keys [][KeySize]byte, src []byte, off uint64) []byte {
	out := bytes.Clone(src)
	for _, key := range keys {
		block, err := aes.NewCipher(key[:])
		if err != nil {
			t.Fatal(err)
		}
		var counter, stream [aes.BlockSize]byte
		for i := range out {
			at := off + uint64(i)
			if i == 0 || at%aes.BlockSize == 0 {
				binary.BigEndian.PutUint64(counter[8:], at/aes.BlockSize)
				block.Encrypt(stream[:], counter[:])
			}
			out[i] ^= stream[at%aes.BlockSize]
		}
	}
	return out
}

// checkXOR compares with the reference, in place and into a longer destination.
func checkXOR(t *testing.T, k *Keys, keys [][KeySize]byte, src []byte, off uint64) {
	t.Helper()
	want, margin := reference(t, keys, src, off), bytes.Repeat([]byte{0xa5}, runSize+1)
	inPlace, apart := bytes.Clone(src), bytes.Repeat(margin[:1], len(src)+2*len(margin))
	k.XOR(apart[len(margin):], inPlace, off)
	k.XOR(inPlace, inPlace, off)
	if !bytes.Equal(inPlace, want) || !bytes.Equal(apart, bytes.Join([][]byte{margin, want, margin}, nil)) {
		t.Fatalf("%d keys, %d bytes at %#x: wrong result", len(keys), len(src), off)
	}
}

// Blocks 1 and 2 under the zero key are the tag of test case 13 and the ciphertext of test
// case 14 in the specification of GCM.
func TestVector(t *testing.T) {
	backends(t, func(t *testing.T, kernel bool) {
		b := make([]byte, 2*aes.BlockSize)
		newKeys(make([][KeySize]byte, 1), kernel).XOR(b, b, aes.BlockSize)
		if got := hex.EncodeToString(b); got != "530f8afbc74536b9a963b4f1c4cb738bcea7403d4d606b6e074ec5d3baf39d18" {
			t.Error(got)
		}
	})
}

func TestOffsetsAndLengths(t *testing.T) {
	backends(t, func(t *testing.T, kernel bool) {
		r := rand.NewChaCha8([32]byte{1})
		keys, src := randomKeys(r, 2), randomBytes(r, 2*runSize+2*aes.BlockSize)
		k := newKeys(keys, kernel)
		for _, off := range []int{0, 1, aes.BlockSize, runSize - 1, windowSize - runSize} {
			for n := range len(src) + 1 {
				checkXOR(t, k, keys, src[:n], uint64(off))
			}
		}
		for off := range uint64(windowSize + 1) {
			checkXOR(t, k, keys, src, off)
		}
		checkXOR(t, k, keys, randomBytes(r, 2*segmentSize+windowSize), segmentSize-3)
	})
}

func TestNumbersOfKeys(t *testing.T) {
	backends(t, func(t *testing.T, kernel bool) {
		r := rand.NewChaCha8([32]byte{2})
		for n := range 64 {
			keys := randomKeys(r, n)
			checkXOR(t, newKeys(keys, kernel), keys, randomBytes(r, 3*windowSize+n), r.Uint64()>>1)
		}
	})
}

// The counter carries into each of its bytes, at many places within a call.
func TestCarries(t *testing.T) {
	backends(t, func(t *testing.T, kernel bool) {
		r := rand.NewChaCha8([32]byte{3})
		keys, src := randomKeys(r, 3), randomBytes(r, 3*windowSize)
		k := newKeys(keys, kernel)
		for bits := 8; bits < 60; bits += 8 {
			for before := uint64(0); before <= uint64(len(src)); before += runSize - aes.BlockSize/2 {
				checkXOR(t, k, keys, src, max(aes.BlockSize<<bits, before)-before)
			}
		}
		checkXOR(t, k, keys, src, math.MaxUint64-uint64(len(src)))
	})
}

func panics(f func()) (did bool) {
	defer func() { did = recover() != nil }()
	f()
	return false
}

func TestMisusePanics(t *testing.T) {
	backends(t, func(t *testing.T, kernel bool) {
		k, b := newKeys(make([][KeySize]byte, 1), kernel), make([]byte, runSize)
		if !panics(func() { k.XOR(b[:runSize-1], b, 0) }) {
			t.Error("a short destination is accepted")
		}
		k.Wipe()
		if !panics(func() { k.XOR(b, b, 0) }) {
			t.Error("wiped keys are used")
		}
	})
}

func TestKeysAreRedacted(t *testing.T) {
	var key [KeySize]byte
	if got := fmt.Sprintf("%v, %#v", NewKeys(key), NewStream(key)); got != "keys [redacted], keys [redacted]" {
		t.Error(got)
	}
}

func TestKernelDoesNotAllocate(t *testing.T) {
	if !accelerated {
		t.Skip("no kernel for this processor or build")
	}
	k, b := NewKeys(make([][KeySize]byte, 60)...), make([]byte, 3*runSize)
	if n := testing.AllocsPerRun(10, func() { k.XOR(b, b, 5) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkXOR(b *testing.B) {
	backends(b, func(b *testing.B, kernel bool) {
		for _, n := range []int{1, 10, 60} {
			b.Run(fmt.Sprint("keys=", n), func(b *testing.B) {
				k, data := newKeys(make([][KeySize]byte, n), kernel), make([]byte, pieceSize)
				b.SetBytes(int64(len(data)))
				for b.Loop() {
					k.XOR(data, data, 0)
				}
			})
		}
	})
}
