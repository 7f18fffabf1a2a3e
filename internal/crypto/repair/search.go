package repair

import (
	"encoding/binary"
	"iter"
)

// BlockSize is the size in bytes of a block and of a tag of AES-GCM.
const BlockSize = 16

// A Candidate says that the layers [From, To) are missing in a chunk from byte At on.
type Candidate struct{ At, From, To int }

// An element belongs to the field of GHASH, in the bit order of NIST SP 800-38D, section 6.3.
// Its operations take constant time.
type element struct{ hi, lo uint64 }

func elementOf(b *[BlockSize]byte) element {
	return element{binary.BigEndian.Uint64(b[:]), binary.BigEndian.Uint64(b[8:])}
}

func (a element) plus(b element) element { return element{a.hi ^ b.hi, a.lo ^ b.lo} }

// multiples has a factor times x^0 to x^127.
type multiples [8 * BlockSize]element

func (m *multiples) set(a element) {
	for i := range m {
		m[i] = a
		a = element{a.hi>>1 ^ 0xe1<<56&-(a.lo&1), a.lo>>1 | a.hi<<63}
	}
}

// timesByte multiplies the factor by the block that has only this byte, at this position.
func (m *multiples) timesByte(position int, b byte) (product element) {
	for i, a := range m[8*position:][:8] {
		mask := -uint64(b >> (7 - i) & 1)
		product = product.plus(element{a.hi & mask, a.lo & mask})
	}
	return product
}

func (m *multiples) times(block *[BlockSize]byte) (product element) {
	for position, b := range block {
		product = product.plus(m.timesByte(position, b))
	}
	return product
}

// Search yields the candidates that make a chunk of AES-GCM valid, the last byte first. hashKey
// is the encrypted zero block. mismatch is the chunk's tag XOR the tag that its ciphertext should
// have. keystreams has that of each layer for the whole chunk, tag included.
//
// Opening the chunk for every byte and run of layers would take hours. But the tag is linear in
// the ciphertext, so the effect of each layer on it is summed up once, from the end.
func Search(hashKey, mismatch *[BlockSize]byte, keystreams [][]byte) iter.Seq[Candidate] {
	return func(yield func(Candidate) bool) {
		if len(keystreams) == 0 {
			return
		}
		var weight multiples // of the block at hand
		effects := make([]element, len(keystreams))
		defer func() { clear(weight[:]); clear(effects) }()
		want, tagAt := elementOf(mismatch), len(keystreams[0])-BlockSize
		advance := func() { weight.set(weight.times(hashKey)) }
		weight.set(element{hi: 1 << 63}) // the tag counts as it is
		for at := tagAt + BlockSize - 1; at >= 0; at-- {
			position := at % BlockSize
			switch {
			case at >= tagAt:
				position = at - tagAt
			case at == tagAt-1:
				advance() // the block of the lengths
				advance()
			case position == BlockSize-1:
				advance()
			}
			for layer, keystream := range keystreams {
				effects[layer] = effects[layer].plus(weight.timesByte(position, keystream[at]))
			}
			for from := range effects {
				rest := want
				for n, effect := range effects[from:] {
					if rest = rest.plus(effect); rest.hi|rest.lo == 0 && !yield(Candidate{at, from, from + n + 1}) {
						return
					}
				}
			}
		}
	}
}
