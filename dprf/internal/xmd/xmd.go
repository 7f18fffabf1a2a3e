// Package xmd expands a message to the uniform bytes that are mapped to a group.
package xmd

import (
	"crypto/sha512"
	"crypto/subtle"
)

// Expand is expand_message_xmd of RFC 9380 section 5.3.1 with SHA-512.
func Expand(out, message, dst []byte) {
	const block = sha512.Size
	rounds := (len(out) + block - 1) / block
	if len(dst) > 255 || rounds > 255 {
		panic("internal error: expand_message_xmd beyond its limits")
	}
	prime := append(append(make([]byte, 0, len(dst)+1), dst...), byte(len(dst)))
	h := sha512.New()
	h.Write(make([]byte, sha512.BlockSize))
	h.Write(message)
	h.Write([]byte{byte(len(out) >> 8), byte(len(out)), 0})
	h.Write(prime)
	b0 := h.Sum(nil)
	var b [block]byte
	for i := 1; i <= rounds; i++ {
		var mixed [block]byte
		subtle.XORBytes(mixed[:], b0, b[:])
		h.Reset()
		h.Write(mixed[:])
		h.Write([]byte{byte(i)})
		h.Write(prime)
		h.Sum(b[:0])
		copy(out[(i-1)*block:], b[:])
	}
}
