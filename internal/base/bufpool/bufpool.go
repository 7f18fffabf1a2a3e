// Package bufpool reuses the memory of requests and responses. They hold masks, so a buffer is
// cleared when it is returned. Safe for concurrent use.
package bufpool

import (
	"math/bits"
	"sync"
	"unsafe"
)

// Capacities are the powers of two from 1<<minShift to 1<<maxShift bytes. Smaller buffers are
// cheaper to allocate than to pool, and larger ones are rare.
const minShift, maxShift = 9, 16

// The pools hold pointers to first bytes, since storing a slice would allocate.
var pools [maxShift - minShift + 1]sync.Pool

// Get returns n zero bytes. Returning them with Put is optional.
func Get(n int) []byte {
	if n <= 1<<(minShift-1) || n > 1<<maxShift {
		return make([]byte, n)
	}
	shift := bits.Len(uint(n - 1))
	if first, ok := pools[shift-minShift].Get().(*byte); ok {
		return unsafe.Slice(first, 1<<shift)[:n]
	}
	return make([]byte, n, 1<<shift)
}

// Put clears b up to its capacity and keeps it for Get. The caller must hold the only
// reference to that memory.
func Put(b []byte) {
	b = b[:cap(b)]
	clear(b)
	if shift := bits.Len(uint(len(b))) - 1; shift >= minShift && shift <= maxShift && len(b) == 1<<shift {
		pools[shift-minShift].Put(&b[0])
	}
}
