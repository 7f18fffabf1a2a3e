package protocol

import (
	"sync/atomic"

	"github.com/tae/tae/internal/crypto/labelhash"
)

// verifiedSlots bounds what is remembered, at 40 bytes a signature.
const verifiedSlots = 1 << 12

const labelVerified = "tae/v1/verified" // local

// verified remembers signatures of TAE3 objects that a node has verified under one epoch.
// Verifying one costs as much as a dozen evaluations, and the same objects are decrypted again
// and again, as data keys are, or one by one after they were encrypted in one request, which has
// one signature. It holds hashes of what was good, so a bad signature can never be in it. How
// long a node takes tells a client that may decrypt whether somebody did so lately. Safe for
// concurrent use.
type verified struct {
	slots [verifiedSlots]atomic.Pointer[[32]byte]
}

// verifiedKey names a signature on a message, both of fixed length.
func verifiedKey(message, signature []byte) [32]byte {
	return labelhash.New(labelVerified).Fixed(message).Fixed(signature).Sum()
}

func (v *verified) slot(key *[32]byte) *atomic.Pointer[[32]byte] {
	return &v.slots[(int(key[0])<<8|int(key[1]))%verifiedSlots]
}

func (v *verified) has(key *[32]byte) bool {
	held := v.slot(key).Load()
	return held != nil && *held == *key
}

// add takes the place of another signature.
func (v *verified) add(key [32]byte) { v.slot(&key).Store(&key) }
