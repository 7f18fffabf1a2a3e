// Package hashrows hashes many short inputs of one length with SHA-256, several at a time.
//
// The SHA instructions of a processor wait for their own results: two inputs that do not
// depend on each other take little longer than one. A processor that lacks them but has AVX-512
// hashes eight at a time. Elsewhere, and for a single last input, it is crypto/sha256; the
// hashes are the same.
package hashrows

import "crypto/sha256"

// Size is the length of a hash in bytes.
const Size = sha256.Size

const block = sha256.BlockSize

// Rows holds inputs of one length. The zero value is ready. Not safe for concurrent use.
type Rows struct {
	buf          []byte // stride bytes a row: the input and its padding
	size, stride int
	count        int
	padded       int // rows whose padding is that of size
}

// Reset makes room for count inputs of size bytes, of which each is to be written in full
// with Row before Sum.
func (r *Rows) Reset(count, size int) {
	if size != r.size || r.stride == 0 {
		r.size, r.padded = size, 0
		r.stride = (size + 1 + 8 + block - 1) / block * block
	}
	r.count = count
	if need := count * r.stride; need > len(r.buf) {
		old := r.buf
		r.buf = append(make([]byte, 0, need), old...)[:need]
		clear(old) // it may hold secrets
	}
	for ; r.padded < count; r.padded++ {
		pad(r.buf[r.padded*r.stride:][size:r.stride], size)
	}
}

// pad writes the padding of an input of size bytes (FIPS 180-4, 5.1.1).
func pad(b []byte, size int) {
	clear(b)
	b[0] = 0x80
	for i, bits := len(b)-1, uint64(size)*8; bits > 0; i, bits = i-1, bits>>8 {
		b[i] = byte(bits)
	}
}

// Row is input i, for the caller to write.
func (r *Rows) Row(i int) []byte {
	start := i * r.stride
	return r.buf[start : start+r.size : start+r.size]
}

// Sum puts the hash of each input into out, which has as many places.
func (r *Rows) Sum(out [][Size]byte) {
	if len(out) != r.count {
		panic("internal error: hashes for another number of inputs")
	}
	i := 0
	if accelerated {
		for ; i+1 < r.count; i += 2 {
			sumTwo(&out[i], &out[i+1], &r.buf[i*r.stride], &r.buf[(i+1)*r.stride], r.stride/block)
		}
	} else if hasAVX512 && r.count > 1 {
		i = r.sumByEights(out, new([lanes][Size]byte))
	}
	for ; i < r.count; i++ {
		out[i] = sha256.Sum256(r.Row(i))
	}
}

// Wipe erases the inputs.
func (r *Rows) Wipe() {
	clear(r.buf)
	r.padded = 0
}
