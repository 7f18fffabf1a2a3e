// Package ctrsum XORs data with the AES-256-CTR keystreams of many keys at once. Every
// counter starts at zero, so a key must serve only one stream.
//
// With VAES, a kernel computes two blocks per instruction, and shares the first two rounds
// between blocks. Elsewhere it is crypto/cipher, with the same results. Constant time where
// AES has instructions, as in crypto/aes. The time does depend on the number of keys.
package ctrsum

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/subtle"
	"encoding/binary"
	"fmt"
	"io"
)

// KeySize is the length of a key in bytes.
const KeySize = 32

const (
	rounds = 14 // of AES-256
	// runSize is how many bytes the kernel has in its registers.
	runSize = 16 * aes.BlockSize
	// segmentSize is how many bytes get all keys before the next ones do, so that they stay
	// in the cache. It must divide 2^44, the distance at which byte 10 of the counter changes:
	// the kernel's table holds for one value of that byte.
	segmentSize = 256 << 10
)

// A schedule has the round keys of one key. The assembly knows its layout.
type schedule [rounds + 1][aes.BlockSize]byte

// A table has the states of 256 consecutive blocks after two rounds. It reveals the key.
type table [256][aes.BlockSize]byte

// Keys gives the sum of the keystreams at any offset. Safe for concurrent use, except for Wipe.
type Keys struct {
	schedules []schedule     // for the kernel
	blocks    []cipher.Block // without it
	wiped     bool
}

// NewKeys expands keys, and does not retain them. The sum of no keystreams is zero.
func NewKeys(keys ...[KeySize]byte) *Keys { return newKeys(keys, accelerated) }

func newKeys(keys [][KeySize]byte, kernel bool) *Keys {
	if kernel && len(keys) > 0 {
		k := &Keys{schedules: make([]schedule, len(keys))}
		for i := range keys {
			expand(&k.schedules[i], &keys[i])
		}
		return k
	}
	k := &Keys{blocks: make([]cipher.Block, len(keys))}
	for i := range keys {
		key := keys[i] // a copy, so that the caller's keys can stay on its stack
		block, err := aes.NewCipher(key[:])
		clear(key[:])
		if err != nil {
			panic("internal error: " + err.Error())
		}
		k.blocks[i] = block
	}
	return k
}

// XOR sets dst to src XOR the keystreams from byte off on. dst must be at least as long
// as src, and overlap it entirely or not at all.
func (k *Keys) XOR(dst, src []byte, off uint64) {
	k.check(dst, src)
	if k.schedules == nil {
		xorEach(k.streams(off), dst, src)
		return
	}
	var scratch table
	defer clear(scratch[:])
	for len(src) > 0 {
		n := min(len(src), segmentSize-int(off%segmentSize)) / runSize * runSize
		if n > 0 && off%runSize == 0 {
			k.xorWhole(dst, src[:n], off, &scratch)
		} else {
			n = k.xorPart(dst, src, off, &scratch)
		}
		dst, src, off = dst[n:], src[n:], off+uint64(n)
	}
}

func (k *Keys) check(dst, src []byte) {
	if k.wiped {
		panic("ctrsum: the keys were wiped") // the data would pass unencrypted
	}
	if len(dst) < len(src) {
		panic("ctrsum: destination too short") // the assembly checks no bounds
	}
}

// xorWhole is XOR for whole runs of one segment.
func (k *Keys) xorWhole(dst, src []byte, off uint64, scratch *table) {
	from := &src[0]
	for i := range k.schedules {
		xorRuns(&dst[0], from, len(src)/runSize, &k.schedules[i], off, scratch)
		from = &dst[0]
	}
}

// xorPart is XOR up to the end of the run in which off lies. It returns the length done.
func (k *Keys) xorPart(dst, src []byte, off uint64, scratch *table) int {
	var sum [runSize]byte
	defer clear(sum[:])
	k.xorWhole(sum[:], sum[:], off-off%runSize, scratch)
	return subtle.XORBytes(dst, src, sum[off%runSize:])
}

// streams returns the keystreams of crypto/cipher from byte off on.
func (k *Keys) streams(off uint64) []cipher.Stream {
	var iv, skipped [aes.BlockSize]byte
	defer clear(skipped[:])
	binary.BigEndian.PutUint64(iv[8:], off/aes.BlockSize)
	streams, begun := make([]cipher.Stream, len(k.blocks)), skipped[:off%aes.BlockSize]
	for i, block := range k.blocks {
		streams[i] = cipher.NewCTR(block, iv[:])
		streams[i].XORKeyStream(begun, begun)
	}
	return streams
}

func xorEach(streams []cipher.Stream, dst, src []byte) {
	if len(streams) == 0 {
		copy(dst, src)
	}
	for _, s := range streams {
		s.XORKeyStream(dst, src)
		src = dst[:len(src)]
	}
}

// Wipe overwrites the kernel's round keys. Those of crypto/aes cannot be overwritten, and
// are only dropped. XOR panics afterwards.
func (k *Keys) Wipe() {
	clear(k.schedules)
	*k = Keys{wiped: true}
}

// Format redacts under every verb.
func (k *Keys) Format(s fmt.State, _ rune) { _, _ = io.WriteString(s, "keys [redacted]") }
