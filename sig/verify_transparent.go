//go:build transparent

package sig

import (
	"hash/crc32"
	"sync/atomic"
)

// A claim is all that the result of a verification depends on.
type claim struct{ key, message, signature string }

const verifiedSlots = 1 << 14

// verified are valid claims, each in the slot that its signature selects.
var verified [verifiedSlots]atomic.Pointer[claim]

// verify remembers valid signatures for the simulations, in which all nodes and clients of one
// process check the same ones.
func verify(key, message, signature []byte) bool {
	c := claim{string(key), string(message), string(signature)}
	slot := &verified[crc32.ChecksumIEEE(signature)%verifiedSlots]
	if known := slot.Load(); known != nil && *known == c {
		return true
	}
	if !verifyAnew(key, message, signature) {
		return false
	}
	slot.Store(&c)
	return true
}
