// Package dise is the baseline that the benchmarks compare with: distributed symmetric
// encryption after Agrawal, Mohassel, Mukherjee and Rindal, "DiSE: Distributed
// Symmetric-key Encryption" (CCS 2018), over this project's own pseudorandom functions
// and transport. DiSE1 uses the replicated AES function, DiSE2 the discrete-log function
// with a proof per value. Both keep w = F(j, alpha) as the key of a one-time pad, alpha
// being a commitment to the message.
//
//	client                                   node i of t
//	  |-- op, quorum, (j,) alpha's ------------->|  j is the caller when it encrypts
//	  |<-- per item the node's part of F --------|  DiSE2: and a proof
//
// Unlike the product's objects, these have no proof that a quorum took part, and an
// answer to an encryption is the same as one to a decryption. The package is for
// measuring only: keys come from a dealer, and no node of a cluster links it.
package dise

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"errors"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/crypto/hashrows"
	"github.com/tae/tae/internal/crypto/labelhash"
)

// A Scheme is DiSE1 or DiSE2.
type Scheme byte

// The two schemes.
const (
	DiSE1 Scheme = 1
	DiSE2 Scheme = 2
)

const (
	labelInput  = "tae-bench/v1/dise/input"
	labelCommit = "tae-bench/v1/dise/commit"
	labelPad    = "tae-bench/v1/dise/pad"

	// Encoded: a length byte, then the label.
	prefixInput  = "\x17" + labelInput
	prefixCommit = "\x18" + labelCommit
	prefixPad    = "\x15" + labelPad

	opEncrypt byte = 1
	opDecrypt byte = 2

	// Overhead is how much longer an object is than its message: j, alpha and the
	// commitment's randomness.
	Overhead = 96
)

// ErrOpen reports an object that does not verify, or an answer that does not.
var ErrOpen = errors.New("dise: does not verify")

var errRequest = errors.New("dise: malformed request")

// hashEach hashes count short inputs of one length, as the product does: some at a time.
func hashEach(count, size int, put func(i int, row []byte), got func(i int, sum *[32]byte)) {
	const together = 16
	var rows hashrows.Rows
	var sums [together][32]byte
	for from := 0; from < count; from += together {
		n := min(together, count-from)
		rows.Reset(n, size)
		for k := range n {
			put(from+k, rows.Row(k))
		}
		rows.Sum(sums[:n])
		for k := range n {
			got(from+k, &sums[k])
		}
	}
}

// inputOf is the function's input for client j and commitment alpha.
func inputOf(j, alpha *[32]byte) [32]byte {
	var buf [128]byte
	b := labelhash.Prefix(buf[:0], labelInput)
	return sha256.Sum256(append(append(b, j[:]...), alpha[:]...))
}

// commit is alpha. The message goes in last and bare.
func commit(rho *[32]byte, m []byte) [32]byte {
	var buf [160]byte
	b := append(labelhash.Prefix(buf[:0], labelCommit), rho[:]...)
	if len(m) <= cap(b)-len(b) {
		return sha256.Sum256(append(b, m...))
	}
	return labelhash.New(labelCommit).Fixed(rho[:]).Fixed(m).Sum()
}

// commitEach commits to all messages: together where they are short and of one length.
func commitEach(messages [][]byte, rhos []byte, got func(i int, alpha *[32]byte)) {
	size := -1
	for _, m := range messages {
		if size >= 0 && len(m) != size || len(m) > padLimit {
			for i, m := range messages {
				alpha := commit((*[32]byte)(rhos[32*i:]), m)
				got(i, &alpha)
			}
			return
		}
		size = len(m)
	}
	hashEach(len(messages), 1+len(labelCommit)+32+size, func(i int, row []byte) {
		n := copy(row[copy(row, prefixCommit):], rhos[32*i:][:32]) + len(prefixCommit)
		copy(row[n:], messages[i])
	}, got)
}

// padLimit is the longest text under the hash keystream, as in the product.
const padLimit = 128

// pad XORs the keystream of w over b.
func pad(w *[32]byte, b []byte) {
	if len(b) > padLimit {
		block, err := aes.NewCipher(w[:])
		if err != nil {
			panic("internal error: " + err.Error())
		}
		cipher.NewCTR(block, make([]byte, aes.BlockSize)).XORKeyStream(b, b)
		return
	}
	var buf [96]byte
	in := append(labelhash.Prefix(buf[:0], labelPad), w[:]...)
	for i := uint32(0); len(b) > 0; i++ {
		stream := sha256.Sum256(binary.BigEndian.AppendUint32(in, i))
		b = b[subtle.XORBytes(b, b, stream[:]):]
	}
}

// padEach is pad for all texts: together where they are short and of one length.
func padEach(keys [][32]byte, texts [][]byte) {
	if len(texts) == 0 {
		return
	}
	size := len(texts[0])
	for _, text := range texts {
		if len(text) != size || size > padLimit {
			for i := range texts {
				pad(&keys[i], texts[i])
			}
			return
		}
	}
	blocks := (size + 31) / 32
	hashEach(len(texts)*blocks, len(prefixPad)+32+4, func(i int, row []byte) {
		n := copy(row[copy(row, prefixPad):], keys[i/blocks][:]) + len(prefixPad)
		binary.BigEndian.PutUint32(row[n:], uint32(i%blocks))
	}, func(i int, sum *[32]byte) {
		b := texts[i/blocks][i%blocks*32:]
		subtle.XORBytes(b, b, sum[:])
	})
}

// A Batch is one request of a client: items on their way to be encrypted or decrypted.
// Not safe for concurrent use.
type Batch struct {
	scheme Scheme
	quorum dprf.Set
	op     byte
	self   [32]byte
	items  []item
}

type item struct {
	j, alpha [32]byte
	text     []byte // j || alpha || m || rho, the last two padded; or what is to be opened
}

// Encrypt prepares messages of client j.
func Encrypt(s Scheme, q dprf.Set, j [32]byte, messages [][]byte) *Batch {
	b := &Batch{scheme: s, quorum: q, op: opEncrypt, self: j, items: make([]item, len(messages))}
	rhos := make([]byte, 32*len(messages))
	var seed [32]byte
	_, _ = rand.Read(seed[:])
	block, err := aes.NewCipher(seed[:])
	if err != nil {
		panic("internal error: " + err.Error())
	}
	cipher.NewCTR(block, make([]byte, aes.BlockSize)).XORKeyStream(rhos, rhos)
	commitEach(messages, rhos, func(i int, alpha *[32]byte) { b.items[i].alpha = *alpha })
	for i, m := range messages {
		it := &b.items[i]
		rho := (*[32]byte)(rhos[32*i:])
		it.j = j
		it.text = make([]byte, 0, len(m)+Overhead)
		it.text = append(append(append(append(it.text, j[:]...), it.alpha[:]...), m...), rho[:]...)
	}
	return b
}

// Decrypt prepares objects.
func Decrypt(s Scheme, q dprf.Set, objects [][]byte) (*Batch, error) {
	b := &Batch{scheme: s, quorum: q, op: opDecrypt, items: make([]item, len(objects))}
	for i, o := range objects {
		if len(o) < Overhead {
			return nil, ErrOpen
		}
		b.items[i] = item{j: [32]byte(o), alpha: [32]byte(o[32:]), text: o}
	}
	return b, nil
}

// Request is the request to every node of the quorum.
func (b *Batch) Request() []byte {
	req := make([]byte, 0, 12+64*len(b.items))
	req = append(req, byte(b.scheme), b.op)
	req = binary.BigEndian.AppendUint64(req, uint64(b.quorum))
	req = binary.BigEndian.AppendUint16(req, uint16(len(b.items)))
	for i := range b.items {
		if b.op == opDecrypt {
			req = append(req, b.items[i].j[:]...)
		}
		req = append(req, b.items[i].alpha[:]...)
	}
	return req
}

// request is a parsed request; the items are inputs of the function.
type request struct {
	scheme Scheme
	quorum dprf.Set
	inputs [][32]byte
}

func parseRequest(b []byte, caller [32]byte) (r request, err error) {
	if len(b) < 12 || b[1] != opEncrypt && b[1] != opDecrypt {
		return r, errRequest
	}
	r.scheme, r.quorum = Scheme(b[0]), dprf.Set(binary.BigEndian.Uint64(b[2:]))
	count, size := int(binary.BigEndian.Uint16(b[10:])), 32
	if b[1] == opDecrypt {
		size = 64
	}
	if b = b[12:]; len(b) != count*size {
		return r, errRequest
	}
	decrypt := size == 64
	r.inputs = make([][32]byte, count)
	hashEach(count, len(prefixInput)+64, func(i int, row []byte) {
		row = row[copy(row, prefixInput):]
		if !decrypt {
			row = row[copy(row, caller[:]):]
		}
		copy(row, b[i*size:][:size])
	}, func(i int, sum *[32]byte) { r.inputs[i] = *sum })
	return r, nil
}

// finish applies the keys of all items and returns objects, or verified messages.
func (b *Batch) finish(keys [][32]byte) ([][]byte, error) {
	out, texts := make([][]byte, len(b.items)), make([][]byte, len(b.items))
	for i := range b.items {
		it := &b.items[i]
		if texts[i] = it.text[64:]; b.op == opDecrypt {
			texts[i] = append([]byte(nil), texts[i]...)
		}
		out[i] = it.text
	}
	padEach(keys, texts)
	if b.op == opEncrypt {
		return out, nil
	}
	rhos := make([]byte, 0, 32*len(texts))
	for i, text := range texts {
		out[i] = text[:len(text)-32]
		rhos = append(rhos, text[len(text)-32:]...)
	}
	good := 1
	commitEach(out, rhos, func(i int, alpha *[32]byte) {
		good &= subtle.ConstantTimeCompare(alpha[:], b.items[i].alpha[:])
	})
	if good != 1 {
		return nil, ErrOpen
	}
	return out, nil
}
