package protocol

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"math/big"
	"math/bits"
	"slices"
	"testing"

	"github.com/gtank/ristretto255"
)

// An object of two chunks shows how chunks are cut and numbered. The first group of each
// chunk is computed again from docs/spec/uae.md, before and after a rotation.
func TestVectorsRingChunks(t *testing.T) {
	e := fixedRing(t)
	oldKeys, newKeys := e.each[0].rawKeys(), e.each[1].rawKeys()
	var made []vector
	for _, mode := range ringModes {
		// With j, R and the padding, the text is a whole number of groups in both modes.
		m, aad := sequence(30_780-65), []byte("aad")
		b, seed, r := fixed32("b chunks %v", mode), fixed32("seed chunks %v", mode), fixed32("r chunks %v", mode)
		object, _, _, _ := e.each[0].fixedRingFile(t, mode, m, aad, b, seed)
		moved := refRotateRing(oldKeys, newKeys, object, 2, r[:])
		if got, err := e.pair(t, 2).readRing(moved, aad, e.all()); err != nil || !bytes.Equal(got, m) {
			t.Fatalf("%v: the rotated object does not decrypt: %v", mode, err)
		}
		if got, _, err := refOpenRing(refRules{}, oldKeys, object, aad); err != nil || !bytes.Equal(got, m) {
			t.Fatalf("%v: the second implementation does not decrypt the object: %v", mode, err)
		}

		before, after := refSplitRing(object), refSplitRing(moved)
		key, difference := refBodyKey(mode, oldKeys, before.x), refKeyDifference(mode, oldKeys, newKeys, before.x, after.x)
		_, _, sessionR := refOpenings(b[:], 3)
		code := refRingCode(mode, slices.Concat(e.private[32:], sessionR, m, []byte{1}))
		codeChunk, bodyChunk, encrypt, rotate := 24_576, 30_720, refLatticeEncrypt, refLatticeRotate
		if mode == ModeRecrypt {
			codeChunk, bodyChunk, encrypt, rotate = 32_768, 32_768, refRecryptAdd, refRecryptAdd
		}
		var leaves, groups, movedGroups [][]byte
		for i, chunk := range slices.Collect(slices.Chunk(code, codeChunk)) {
			leaf := refH("tae/v1/ring-leaf", refU64(uint64(i)), chunk)
			group := encrypt(key, i, chunk)
			movedGroup := rotate(difference, i, group)
			if !bytes.HasPrefix(before.body[i*bodyChunk:], group) || !bytes.HasPrefix(after.body[i*bodyChunk:], movedGroup) {
				t.Errorf("%v: chunk %d is not as specified", mode, i)
			}
			leaves, groups, movedGroups = append(leaves, leaf[:]), append(groups, group), append(movedGroups, movedGroup)
		}
		if len(leaves) != 2 {
			t.Errorf("%v: %d chunks, want 2", mode, len(leaves))
		}
		made = append(made, vector{
			"mode": mode.String(), "n": 3, "t": 2, "keys": [][]string{hxs(oldKeys), hxs(newKeys)},
			"client_seed": hx(e.private.Seed()), "b": hx(b[:]), "seed": hx(seed[:]), "aad": hx(aad), "plaintext_length": len(m),
			"leaves": hxs(leaves), "body_hash": hx(refRingBody(mode, code)), "body_key": hx(key), "first_groups": hxs(groups),
			"header": hx(object[:len(object)-len(before.body)]), "body": hx(before.body), "object": hx(object),
			"moves": []vector{{
				"to": 2, "r": hx(r[:]), "difference": hx(difference), "first_groups": hxs(movedGroups),
				"header": hx(moved[:len(moved)-len(after.body)]), "body": hx(after.body), "object": hx(moved),
			}},
		})
	}
	checkVectors(t, "ring-chunks", made)
}

// refRecryptAdd adds the function under a key to the first block of a chunk.
func refRecryptAdd(key []byte, chunk int, blocks []byte) []byte {
	number := refU64(uint64(1024*chunk + 1))
	low, high := refH("tae/v1/uae/recrypt/point", []byte{0}, number), refH("tae/v1/uae/recrypt/point", []byte{1}, number)
	x, block := ristretto255.NewScalar(), ristretto255.NewElement()
	if x.Decode(key) != nil || block.Decode(blocks[:32]) != nil {
		return []byte("not an element")
	}
	f := ristretto255.NewElement().FromUniformBytes(append(low[:], high[:]...))
	return block.Add(block, f.ScalarMult(x, f)).Encode(nil)
}

const refQ = 1<<60 - 1<<14 + 1

// refLatticeEncrypt encrypts the first group of a chunk.
func refLatticeEncrypt(key []byte, chunk int, code []byte) []byte {
	m := refUnpack(code[:12], 48)
	return refLatticeAdd(key, chunk, "tae/v1/uae/lattice/element-error", []uint64{4095*m[0] + 2047, 4095*m[1] + 2047})
}

// refLatticeRotate updates the first group of a chunk.
func refLatticeRotate(difference []byte, chunk int, group []byte) []byte {
	return refLatticeAdd(difference, chunk, "tae/v1/uae/lattice/element-update-error", refUnpack(group, 60))
}

// refLatticeAdd adds the function under a key to the coefficients 0 and 1 of a chunk, and packs them.
func refLatticeAdd(key []byte, chunk int, errorLabel string, c []uint64) []byte {
	s := refUnpack(key, 60)
	u := refElementStream(refH("tae/v1/uae/lattice/h0", refU16(60)), chunk, 8*4096) // no value of it is skipped
	noise := refElementStream(refH(errorLabel, key), chunk, 12)
	psi := refPow(5, (refQ-1)/8192)
	for k := range c {
		var sum uint64
		for j := range s {
			exponent := 2*int(bits.Reverse16(uint16(j))>>4) + 1
			product := refMul(binary.LittleEndian.Uint64(u[8*j:])%(1<<60), s[j])
			sum = (sum + refMul(product, refPow(psi, uint64(8192-exponent*k)))) % refQ
		}
		ones := bits.OnesCount64(refUnpack(noise, 48)[k] % (1 << 42))
		c[k] = (c[k] + refMul(sum, refPow(2, refQ-1-64)) + uint64(ones) + refQ - 21) % refQ
	}
	packed := binary.LittleEndian.AppendUint64(nil, c[0]|c[1]<<60)
	return binary.LittleEndian.AppendUint64(packed, c[1]>>4)[:15]
}

// refElementStream is the AES-256-CTR stream of ring element i.
func refElementStream(key [32]byte, i, n int) []byte {
	block, err := aes.NewCipher(key[:])
	if err != nil {
		panic(err)
	}
	out := make([]byte, n)
	cipher.NewCTR(block, append(refU64(uint64(i)), refU64(0)...)).XORKeyStream(out, out)
	return out
}

// refUnpack cuts bytes into values of a width, in little endian bit order.
func refUnpack(b []byte, width int) []uint64 {
	values := make([]uint64, 8*len(b)/width)
	for bit := range 8 * len(b) {
		values[bit/width] |= uint64(b[bit/8]>>(bit%8)&1) << (bit % width)
	}
	return values
}

func refMul(a, b uint64) uint64 {
	high, low := bits.Mul64(a, b)
	return bits.Rem64(high, low, refQ)
}

func refPow(base, exponent uint64) uint64 {
	return new(big.Int).Exp(new(big.Int).SetUint64(base), new(big.Int).SetUint64(exponent), big.NewInt(refQ)).Uint64()
}
