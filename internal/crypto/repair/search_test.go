package repair

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/subtle"
	"math/rand/v2"
	"slices"
	"testing"
)

// The search agrees with the standard library's AES-GCM for every byte and run of layers.
func TestSearchFindsEverySeam(t *testing.T) {
	rng := rand.NewChaCha8([32]byte{37})
	random := func(size int) []byte {
		b := make([]byte, size)
		_, _ = rng.Read(b)
		return b
	}
	block, _ := aes.NewCipher(random(32))
	aead, _ := cipher.NewGCM(block)
	var hashKey, mismatch [BlockSize]byte
	block.Encrypt(hashKey[:], hashKey[:])
	for _, size := range []int{1, 15, 16, 17, 48, 70} {
		nonce := random(12)
		chunk := aead.Seal(nil, nonce, random(size), nil)
		keystreams := [][]byte{random(len(chunk)), random(len(chunk)), random(len(chunk))}
		for at := range chunk {
			for _, run := range [][2]int{{0, 1}, {1, 2}, {2, 3}, {0, 2}, {1, 3}, {0, 3}} {
				damaged := bytes.Clone(chunk)
				for _, keystream := range keystreams[run[0]:run[1]] {
					subtle.XORBytes(damaged[at:], damaged[at:], keystream[at:])
				}
				valid := aead.Seal(nil, nonce, aead.Seal(nil, nonce, damaged[:size], nil)[:size], nil)
				subtle.XORBytes(mismatch[:], valid[size:], damaged[size:])
				if found := slices.Collect(Search(&hashKey, &mismatch, keystreams)); !slices.Contains(found, Candidate{at, run[0], run[1]}) || len(found) > 4 {
					t.Fatalf("%d bytes, layers %v missing from byte %d: found %v", size, run, at, found)
				}
			}
		}
	}
}
