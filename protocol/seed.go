package protocol

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/tae/tae/internal/crypto/labelhash"
)

const (
	labelSeedOpenings = "tae/v1/seed/openings"
	labelSeedMessages = "tae/v1/seed/messages"
	labelSeedStream   = "tae/v1/seed/stream"
)

// An Author is the client that encrypts or rotates objects.
//
// Do not log it: JSON shows its secrets, and so can fmt if it is in an unexported field.
type Author struct {
	Key ClientKey
	// KeyHash is a hash of the client's private key, or zero if the key is not readable.
	// It protects secrets against a broken random number generator (section 8.2).
	KeyHash [32]byte
	// Counter must differ for every request of a process.
	Counter uint64
}

// seed starts the hash that gives a seed. With good system randomness the seed is
// uniform. With bad randomness, two requests still get different secrets if they differ
// in anything.
func (a *Author) seed(label string) labelhash.Hash {
	b := a.appendSeed(nil, label)
	defer clear(b)
	return labelhash.Of(b)
}

// appendSeed appends the start of the hash input of a seed.
func (a *Author) appendSeed(b []byte, label string) []byte {
	b = slices.Grow(labelhash.Prefix(b, label), 3*32+8)
	system := b[len(b) : len(b)+32]
	_, _ = rand.Read(system) // never fails: crypto/rand stops the program instead
	b = append(append(b[:len(b)+32], a.KeyHash[:]...), a.Key[:]...)
	return binary.BigEndian.AppendUint64(b, a.Counter)
}

// openingsSeed returns b, the secret of the openings of one request. It leaves scratch
// zero.
func (a *Author) openingsSeed(scratch []byte) [32]byte {
	b := a.appendSeed(scratch[:0], labelSeedOpenings)
	defer clear(b)
	return sha256.Sum256(b)
}

// expand sets the secrets to the AES-256-CTR keystream of the seed.
func expand(seed *[32]byte, secrets []Rho) {
	ctr := aesCTR(seed)
	var buf [together * RhoSize]byte // for several secrets, since one call for them all takes as long as four single ones
	defer clear(buf[:])
	for len(secrets) > 0 {
		n := min(together, len(secrets))
		b := buf[:n*RhoSize]
		clear(b)
		ctr.XORKeyStream(b, b)
		for i := range n {
			secrets[i] = Rho(b[i*RhoSize:])
		}
		secrets = secrets[n:]
	}
}
