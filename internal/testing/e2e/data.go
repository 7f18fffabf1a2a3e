package e2e

import (
	"crypto/aes"
	"crypto/cipher"
	"io"
	"math/rand/v2"

	"github.com/tae/tae/internal/testing/s3test"
)

// StallTrigger has the kind of name that migrations do not suppress.
const StallTrigger = "tae_0000000000000000_stall"

// source is n pseudorandom bytes, cheap enough not to count.
type source struct {
	left  int64
	block []byte
}

func NewSource(n int64) *source {
	b := make([]byte, 1<<20)
	c, _ := aes.NewCipher(make([]byte, 32))
	cipher.NewCTR(c, make([]byte, 16)).XORKeyStream(b, b)
	return &source{n, b}
}

func (s *source) Read(p []byte) (int, error) {
	if s.left == 0 {
		return 0, io.EOF
	}
	off := int(s.left % int64(len(s.block)))
	n := copy(p[:min(int64(len(p)), s.left)], s.block[off:])
	s.left -= int64(n)
	return n, nil
}

const TestBucket = "s3://" + s3test.Bucket

func VolumeData(seed, n int) []byte {
	b := make([]byte, n)
	rand.NewChaCha8([32]byte{byte(seed)}).Read(b)
	return b
}
