package protocol

import "github.com/tae/tae/internal/crypto/labelhash"

const (
	// hashBlockSize is large enough that waking another core costs little beside hashing.
	hashBlockSize = 256 << 10
	hashBlocks    = 4
	// hashedInline is how much of a stream is hashed without buffers or goroutines.
	hashedInline = 1 << 20
)

// A streamHash hashes a long body in the background, because SHA-256 takes as long as
// reading and encrypting together. Each goroutine ends with its block, so an
// abandoned stream needs no cleanup. Not safe for concurrent use.
type streamHash struct {
	hash    labelhash.Hash
	inline  int // bytes hashed by the caller so far
	blocks  [hashBlocks]hashBlock
	filling int        // index in blocks
	last    completion // of the block submitted last
}

type hashBlock struct {
	data   []byte
	hashed completion
}

// A completion is closed when some work is done. Nil means that there was none.
type completion chan struct{}

func (c completion) wait() {
	if c != nil {
		<-c
	}
}

func newStreamHash(label string) *streamHash { return &streamHash{hash: labelhash.New(label)} }

// Fixed adds p to the input and does not retain it. Its copy is not wiped: p must be public.
func (s *streamHash) Fixed(p []byte) {
	if s.inline < hashedInline {
		s.inline += len(p)
		s.hash.Fixed(p)
		return
	}
	for len(p) > 0 {
		block := &s.blocks[s.filling]
		if block.data == nil {
			block.data = make([]byte, 0, hashBlockSize)
		}
		n := min(len(p), hashBlockSize-len(block.data))
		block.data, p = append(block.data, p[:n]...), p[n:]
		if len(block.data) == hashBlockSize {
			s.submit(block)
		}
	}
}

// submit queues a block behind the previous one, and waits until the next is free.
func (s *streamHash) submit(block *hashBlock) {
	data, previous, done := block.data, s.last, make(completion)
	go func() {
		previous.wait()
		s.hash.Fixed(data)
		close(done)
	}()
	block.data, block.hashed, s.last = data[:0], done, done
	s.filling = (s.filling + 1) % hashBlocks
	s.blocks[s.filling].hashed.wait()
}

// Sum returns the hash of the input so far.
func (s *streamHash) Sum() [labelhash.Size]byte {
	s.last.wait()
	block := &s.blocks[s.filling]
	s.hash.Fixed(block.data)
	block.data = block.data[:0]
	return s.hash.Sum()
}
