package protocol

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"errors"

	"github.com/tae/tae/internal/crypto/labelhash"
)

const (
	labelPad     = "tae/v1/pad"
	labelBodyKey = "tae/v1/body-key"

	// MaxMessage is the size in bytes of the longest message. Longer data must be a
	// stream.
	MaxMessage = 64 << 10
	// preludeSize is the length of j || R at the start of every plaintext.
	preludeSize = 64
	// padLimit is the longest body that is encrypted with a keystream of SHA-256. For so
	// short bodies the key schedule of AES would cost more than hashing.
	padLimit = 128
)

// ErrTooLarge reports a message over MaxMessage.
var ErrTooLarge = errors.New("protocol: message longer than 64 KiB; use a stream")

// ErrAuthentication reports an object that does not verify: it was altered, has other
// associated data, or was made for another keyset or epoch. The error does not say which,
// so that whoever decrypts is no oracle.
var ErrAuthentication = errors.New("authentication failed: the object was altered or the associated data differ")

// keystream XORs the one-time keystream of rho into body, in place (section 7.1). The
// length of the body alone decides which of the two keystreams it is.
func keystream(rho *Rho, body []byte) {
	if len(body) > padLimit {
		key := bodyKey(rho, labelBodyKey)
		defer clear(key[:])
		aesCTR(&key).XORKeyStream(body, body)
		return
	}
	var buf [padSize]byte
	for i := uint32(0); len(body) > 0; i++ {
		putPad(buf[:], rho, i)
		pad := sha256.Sum256(buf[:])
		m := subtle.XORBytes(body, body, pad[:])
		body = body[m:]
		clear(pad[:])
	}
	clear(buf[:])
}

func newAES(key *[32]byte) cipher.Block {
	block, err := aes.NewCipher(key[:])
	if err != nil {
		panic("internal error: " + err.Error())
	}
	return block
}

// aesCTR returns the keystream of a key that is used for nothing else.
func aesCTR(key *[32]byte) cipher.Stream {
	return cipher.NewCTR(newAES(key), make([]byte, aes.BlockSize))
}

// bodyKey derives a key from an object's secret: one labelled hash (section 2).
func bodyKey(rho *Rho, label string) [32]byte {
	var buf [64]byte
	defer clear(buf[:])
	return hashInput(buf[:], label, rho[:])
}

const padSize = len(prefixPad) + RhoSize + 4

// putPad writes the hash input for block i of the keystream of a short body.
func putPad(buf []byte, rho *Rho, i uint32) {
	b := (*[padSize]byte)(buf)
	copy(b[:len(prefixPad)], prefixPad)
	putRho(b[len(prefixPad):], rho)
	binary.BigEndian.PutUint32(b[len(prefixPad)+RhoSize:], i)
}

// messageHash returns H("body"; C), the hash of a message's body C. C has no length
// prefix.
func messageHash(c []byte) [32]byte {
	if len(c) <= padLimit {
		var buf [padLimit + 32]byte
		return hashInput(buf[:], labelBody, c)
	}
	return labelhash.New(labelBody).Fixed(c).Sum()
}
