// Package aesrows computes CBC-MACs of short inputs with AES-256, eight at a time, under
// keys that may all be different.
//
// The AES instructions of a processor wait for their own results: eight inputs that do not
// depend on each other take little longer than one. The package uses them on amd64 and
// arm64. Elsewhere it is crypto/aes, with the same results. Constant time where AES has
// instructions, as in crypto/aes.
package aesrows

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"fmt"
	"io"
	"math/bits"
)

// Sizes in bytes.
const (
	KeySize   = 32
	BlockSize = aes.BlockSize
	InputSize = 2 * BlockSize
)

const (
	rounds = 14 // of AES-256
	lanes  = 8
)

// A Key is ready for use. It holds one copy of the round keys, so that Checksum covers all that
// is used. It is immutable and safe for concurrent use.
type Key struct {
	schedule [(rounds + 1) * BlockSize]byte // the assembly takes it from here; empty without it
	block    cipher.Block                   // nil with the assembly
}

// NewKey expands a key of KeySize bytes.
func NewKey(key []byte) (*Key, error) {
	if len(key) != KeySize {
		return nil, fmt.Errorf("aesrows: a key of %d bytes, want %d", len(key), KeySize)
	}
	if accelerated {
		k := new(Key)
		k.expand(key)
		return k, nil
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return &Key{block: block}, nil
}

// expand computes the round keys (FIPS 197, 5.2).
func (k *Key) expand(key []byte) {
	const words = KeySize / 4
	le := binary.LittleEndian
	copy(k.schedule[:], key)
	rcon := uint32(1)
	for i := KeySize; i < len(k.schedule); i += 4 {
		w := le.Uint32(k.schedule[i-4:])
		switch i / 4 % words {
		case 0:
			w = subWord(bits.RotateLeft32(w, -8)) ^ rcon
			rcon <<= 1
		case words / 2:
			w = subWord(w)
		}
		le.PutUint32(k.schedule[i:], w^le.Uint32(k.schedule[i-KeySize:]))
	}
}

// Cipher returns crypto/aes under the key, for single blocks. It may expand the key again.
func (k *Key) Cipher() cipher.Block {
	if !accelerated {
		return k.block
	}
	block, err := aes.NewCipher(k.schedule[:KeySize]) // the first round keys are the key
	if err != nil {
		panic("internal error: " + err.Error())
	}
	return block
}

// Encrypt encrypts one block. Use Cipher for several.
func (k *Key) Encrypt(dst, src *[BlockSize]byte) { k.Cipher().Encrypt(dst[:], src[:]) }

// Checksum changes when the round keys are corrupted in memory. It is secret.
func (k *Key) Checksum() (sum uint64) {
	if !accelerated { // crypto/aes hides its round keys, but a known answer depends on all of them
		var answer [BlockSize]byte
		k.block.Encrypt(answer[:], answer[:])
		return Sum(&answer)
	}
	for s := k.schedule[:]; len(s) >= 3*BlockSize; s = s[3*BlockSize:] { // 15 blocks, unrolled for speed
		sum += Sum((*[BlockSize]byte)(s))
		sum += Sum((*[BlockSize]byte)(s[BlockSize:]))
		sum += Sum((*[BlockSize]byte)(s[2*BlockSize:]))
	}
	return sum
}

// Sum adds the two words of a block. A sum of words changes with any change of a single word,
// and is cheap enough for every response, which a CRC of a large share is not.
func Sum(b *[BlockSize]byte) uint64 {
	return binary.LittleEndian.Uint64(b[:8]) + binary.LittleEndian.Uint64(b[8:])
}

// Format redacts under every verb.
func (k *Key) Format(s fmt.State, _ rune) { _, _ = io.WriteString(s, "key [redacted]") }

// Rows gathers MACs until there are enough of them for one run. The zero value is ready.
// Not safe for concurrent use.
type Rows struct {
	rows [lanes]row // of which the first n wait
	n    int
	none [BlockSize]byte // where rows write that are there to make a run full
}

// A row is one MAC to compute. The assembly knows its layout.
type row struct {
	key *Key
	dst *[BlockSize]byte
	// Blocks are copied whole: the processor stalls on loading what was stored in parts.
	in    [2][BlockSize]byte
	first [BlockSize]byte
}

// Add has the MAC of an input XORed into dst at the next Flush or before. first is the
// encryption of a block that the input follows. Two MACs may have the same dst.
func (r *Rows) Add(dst *[BlockSize]byte, key *Key, first *[BlockSize]byte, in *[InputSize]byte) {
	w := &r.rows[r.n]
	w.key, w.dst = key, dst
	w.in[0] = [BlockSize]byte(in[:])
	w.in[1] = [BlockSize]byte(in[BlockSize:])
	w.first = *first
	if r.n++; r.n == lanes {
		r.Flush()
	}
}

// AddColumn is Add for many inputs under one key. The MAC of in[i] goes to dst[i*stride:].
func (r *Rows) AddColumn(dst []byte, stride int, key *Key, first *[BlockSize]byte, in [][InputSize]byte) {
	done := 0
	if accelerated && len(in) >= lanes {
		done = len(in) - len(in)%lanes
		if stride < 0 || len(dst) < BlockSize || (len(dst)-BlockSize)/(done-1) < stride {
			panic("aesrows: destination too short") // the assembly checks no bounds
		}
		column(&dst[0], stride, key, first, &in[0], done/lanes)
	}
	for i := done; i < len(in); i++ {
		r.Add((*[BlockSize]byte)(dst[i*stride:]), key, first, &in[i])
	}
}

// Flush computes what waits.
func (r *Rows) Flush() {
	switch {
	case r.n == 0:
		return
	case !accelerated:
		for i := range r.n {
			r.rows[i].run()
		}
	case r.n <= lanes/2:
		r.fill(lanes / 2)
		four(&r.rows)
	default:
		r.fill(lanes)
		eight(&r.rows)
	}
	r.n = 0
}

// fill makes a run full.
func (r *Rows) fill(n int) {
	for i := r.n; i < n; i++ {
		r.rows[i].key, r.rows[i].dst = r.rows[0].key, &r.none
	}
}

// run computes one row without the assembly.
func (w *row) run() {
	b := &w.first
	for i := range w.in {
		xorBlock(b[:], &w.in[i])
		w.key.Encrypt(b, b)
	}
	xorBlock(w.dst[:], b)
}

// xorBlock is subtle.XORBytes for one block, without the call: of a node's time that
// was an eighth.
func xorBlock(dst []byte, b *[BlockSize]byte) {
	_ = dst[BlockSize-1]
	le := binary.LittleEndian
	le.PutUint64(dst[:8], le.Uint64(dst[:8])^le.Uint64(b[:8]))
	le.PutUint64(dst[8:], le.Uint64(dst[8:])^le.Uint64(b[8:]))
}
