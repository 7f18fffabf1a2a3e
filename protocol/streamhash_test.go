package protocol

import (
	"math/rand/v2"
	"testing"

	"github.com/tae/tae/internal/crypto/labelhash"
)

func TestStreamHashEqualsSequentialHash(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	for _, size := range []int{sealedChunk, hashBlockSize, 2*hashBlockSize + 1} {
		got, want := newStreamHash(labelBody), labelhash.New(labelBody)
		piece := make([]byte, size)
		for range 2 {
			for written := 0; written < hashedInline+(hashBlocks+1)*hashBlockSize; written += size {
				_, _ = random.Read(piece)
				want.Fixed(piece)
				got.Fixed(piece)
			}
			if got.Sum() != want.Sum() {
				t.Fatalf("pieces of %d bytes: the hashes differ", size)
			}
		}
	}
}
