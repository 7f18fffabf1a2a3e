package protocol

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"slices"

	"github.com/tae/tae/internal/crypto/labelhash"
)

const (
	labelOpenSecret = "tae/v1/open-secret"
	labelOpen       = "tae/v1/open"
	labelOpenShared = "tae/v1/open-reshared"
	labelOpenings   = "tae/v1/openings"
	labelAAD        = "tae/v1/aad"
	labelBody       = "tae/v1/body"
	labelPipe       = "tae/v1/pipe"
	labelFresh      = "tae/v1/fresh"
	labelSession    = "tae/v1/session"
	labelEnc        = "tae/v1/enc"
	labelMoved      = "tae/v1/moved"
)

// Encoded labels of the hashes that every item needs: a length byte, then the label.
const (
	prefixFresh = "\x0c" + labelFresh
	prefixEnc   = "\x0a" + labelEnc
	prefixMoved = "\x0c" + labelMoved
	prefixPad   = "\x0a" + labelPad
	prefixBody  = "\x0b" + labelBody
)

// RhoSize is the length in bytes of an object's secret.
const RhoSize = 30

// Rho is the secret that opens one object.
//
// Do not log a struct that holds it: in an unexported field, fmt can show its secrets.
type Rho [RhoSize]byte

// masked returns the value that an object carries under a mask.
func masked(rho *Rho, born uint16) (v [32]byte) {
	copy(v[:], rho[:])
	binary.BigEndian.PutUint16(v[RhoSize:], born)
	return v
}

// openings ties an encrypt request to the nodes that get it (section 8.1). Each node gets
// its own secret s_k and the commitments to all secrets. So a node cannot repeat the
// request to other nodes, since it does not know their secrets.
type openings struct {
	secrets     [][32]byte
	commitments commitments
	r           [32]byte
}

// commitments has a commitment of 32 bytes for each node.
type commitments []byte

func (c commitments) nodes() int { return len(c) / 32 }

func (c commitments) of(node int) []byte { return c[32*(node-1):][:32] }

// draw derives the openings for the n nodes that hold the shares of a certificate.
func (o *openings) draw(b *[32]byte, n int, sharing []byte) {
	o.secrets = slices.Grow(o.secrets[:0], n)[:n]
	o.commitments = o.commitments[:0]
	for k := range o.secrets {
		var buf [64]byte
		o.secrets[k] = hashInput(buf[:], labelOpenSecret, b[:], []byte{byte(k + 1)})
		clear(buf[:])
		c := openCommitment(sharing, k+1, &o.secrets[k])
		o.commitments = append(o.commitments, c[:]...)
	}
	o.r = openingsHash(o.commitments)
}

func (o *openings) wipe() { clear(o.secrets) }

// openCommitment returns c_k. After a reshare it hashes which shares the request is for:
// another node may have the index then, and a corrupt node that remembers the secret of
// this index could ask it for the value of an older object.
func openCommitment(sharing []byte, node int, secret *[32]byte) [32]byte {
	var buf [128]byte
	defer clear(buf[:])
	if len(sharing) > 0 {
		return hashInput(buf[:], labelOpenShared, sharing, []byte{byte(node)}, secret[:])
	}
	return hashInput(buf[:], labelOpen, []byte{byte(node)}, secret[:])
}

func openingsHash(c commitments) [32]byte {
	var buf [512]byte // enough for up to 15 nodes
	b := append(labelhash.Prefix(buf[:0], labelOpenings), byte(c.nodes()))
	return sha256.Sum256(append(b, c...))
}

// aadHash hashes the associated data and the parameters of the header.
func aadHash(p *Params, aad []byte) [32]byte {
	var buf [192]byte
	b := p.Append(labelhash.Prefix(buf[:0], labelAAD))
	b = binary.BigEndian.AppendUint64(b, uint64(len(aad)))
	if len(aad) > cap(b)-len(b) {
		return longAADHash(p, aad)
	}
	return sha256.Sum256(append(b, aad...))
}

// longAADHash is aadHash for long associated data, which it does not copy. It is a
// function of its own because it passes data to an interface, which would move aadHash's
// buffer to the heap.
func longAADHash(p *Params, aad []byte) [32]byte {
	return labelhash.New(labelAAD).Fixed(p.Append(nil)).Var(aad).Sum()
}

// hashInput writes a label and fields of fixed length to b and hashes them in one call,
// which is faster than several small writes.
func hashInput(b []byte, label string, fields ...[]byte) [32]byte {
	b = labelhash.Prefix(b[:0], label)
	for _, f := range fields {
		b = append(b, f...)
	}
	return sha256.Sum256(b)
}

// freshCommitment returns w, a hiding and binding commitment to the object's secret,
// birth epoch, body, associated data and parameters. The input has 109 bytes, two blocks
// of SHA-256.
func freshCommitment(rho *Rho, born uint16, body, aad *[32]byte) [32]byte {
	var buf [freshSize]byte
	defer clear(buf[:])
	putFresh(buf[:], rho, born, body, aad)
	return sha256.Sum256(buf[:])
}

const freshSize = len(prefixFresh) + 3*32

// putFresh writes the input of freshCommitment's hash.
func putFresh(buf []byte, rho *Rho, born uint16, body, aad *[32]byte) {
	const n = len(prefixFresh)
	b := (*[freshSize]byte)(buf)
	copy(b[:n], prefixFresh)
	putRho(b[n:], rho)
	binary.BigEndian.PutUint16(b[n+RhoSize:], born)
	put32(b[n+32:], body)
	put32(b[n+64:], aad)
}

// sessionContext returns the part of an identity that is common to one encrypt request.
func sessionContext(keyset KeysetID, suite Suite, j ClientKey, r *[32]byte) [32]byte {
	var buf [128]byte
	return hashInput(buf[:], labelSession, keyset[:], []byte{byte(suite)}, j[:], r[:])
}

// freshIdentity returns x = H("enc"; context, w). The context is the hash of keyset,
// suite, j and R.
func freshIdentity(context, w *[32]byte) Identity {
	var buf [encSize]byte
	putEnc(buf[:], context, w)
	return sha256.Sum256(buf[:])
}

const encSize = len(prefixEnc) + 2*32

// putEnc writes the input of freshIdentity's hash.
func putEnc(buf []byte, context, w *[32]byte) {
	const n = len(prefixEnc)
	b := (*[encSize]byte)(buf)
	copy(b[:n], prefixEnc)
	put32(b[n:], context)
	put32(b[n+32:], w)
}

// movedIdentity returns the identity of a sealed object after a rotation. The hash covers
// epoch and identity of the source, so an identity can come from one object only.
func movedIdentity(keyset KeysetID, suite Suite, s *Source) Identity {
	var buf [movedSize]byte
	putMoved(buf[:], keyset, suite, s)
	return sha256.Sum256(buf[:])
}

const movedSize = len(prefixMoved) + 16 + 1 + 32 + 2 + 32

// putMoved writes the input of movedIdentity's hash.
func putMoved(buf []byte, keyset KeysetID, suite Suite, s *Source) {
	const n = len(prefixMoved) + len(keyset)
	b := (*[movedSize]byte)(buf)
	copy(b[:len(prefixMoved)], prefixMoved)
	copy(b[len(prefixMoved):n], keyset[:])
	b[n] = byte(suite)
	put32(b[n+1:], (*[32]byte)(&s.X0))
	binary.BigEndian.PutUint16(b[n+33:], s.EpochSrc)
	put32(b[n+35:], (*[32]byte)(&s.IDSrc))
}

// ID returns the identity for which the masks and tags of a sealed object are made.
func (h *Header) ID() Identity { return h.Source.id(h.Keyset, h.Suite) }

func (s *Source) id(keyset KeysetID, suite Suite) Identity {
	if s.Moved {
		return movedIdentity(keyset, suite, s)
	}
	return s.X0
}

// child returns the source of the object that a rotation from epoch makes of an object
// with source s.
func (s *Source) child(keyset KeysetID, suite Suite, epoch uint16) Source {
	child, id := *s, s.id(keyset, suite)
	child.descend(epoch, (*[32]byte)(&id))
	return child
}

// descend turns s into its child, given the identity of the object.
func (s *Source) descend(epoch uint16, id *[32]byte) {
	s.Moved, s.EpochSrc, s.IDSrc = true, epoch, *id
}

// firstIdentity recomputes the identity under which an object was encrypted.
func (h *Header) firstIdentity(rho *Rho, born uint16, j ClientKey, r, body, aad *[32]byte) Identity {
	w := freshCommitment(rho, born, body, aad)
	context := sessionContext(h.Keyset, h.Suite, j, r)
	return freshIdentity(&context, &w)
}

// verify recomputes commitment and identity of an opened sealed object, and compares in
// constant time. body is the hash of the body, or of a pipe's key commitment. born was
// unmasked together with rho.
func (h *Header) verify(rho *Rho, born uint16, j ClientKey, r, body, aad *[32]byte) error {
	context := sessionContext(h.Keyset, h.Suite, j, r)
	return h.verifyIn(&context, rho, born, body, aad)
}

// verifyIn is verify with the session context of the encrypt request.
func (h *Header) verifyIn(context *[32]byte, rho *Rho, born uint16, body, aad *[32]byte) error {
	w := freshCommitment(rho, born, body, aad)
	x := freshIdentity(context, &w)
	return h.fits(&x, born)
}

// fits compares the recomputed identity with that of the header, and checks the birth
// epoch, in constant time.
func (h *Header) fits(x *Identity, born uint16) error {
	ok := subtle.ConstantTimeCompare(x[:], h.Source.X0[:])
	// The birth epoch must fit the header (section 6.3). It does not prove when a rotated
	// object was made.
	switch {
	case h.Suite == SuiteTAE3:
		ok &= boolBit(born == 0)
	default:
		ok &= h.Source.bornFits(born, h.Epoch)
	}
	if ok != 1 {
		return ErrAuthentication
	}
	return nil
}

func boolBit(b bool) int {
	if b {
		return 1
	}
	return 0
}
