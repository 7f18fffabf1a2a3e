package format

import (
	"math/bits"

	"github.com/tae/tae/protocol"
	"github.com/tae/tae/sig/bls"
)

// MaxTogether3 is the most tae3 objects that a client encrypts or rotates in one request.
// Users size their columns by the headers that result, so it must never grow.
const MaxTogether3 = 128

// LongestPath returns the size in bytes of the longest path in the hash tree of a tae3 request
// with so many objects. The header of a sealed object holds its path.
func LongestPath(together int) int {
	const step = 32
	return step * bits.Len(uint(together-1))
}

// Headroom returns by how many bytes a header would be longer if it came from the largest request.
func Headroom(h *protocol.Header) int {
	if h.Suite != protocol.SuiteTAE3 || h.Mode != protocol.ModeSealed {
		return 0
	}
	return max(0, bls.SignatureSize+LongestPath(MaxTogether3)-len(h.Proof))
}
