package protocol

import (
	"crypto/cipher"
	"crypto/subtle"
	"encoding/binary"
	"io"

	"github.com/tae/tae/internal/crypto/ctrsum"
	"github.com/tae/tae/internal/crypto/labelhash"
)

const (
	labelLayerPad    = "tae/v1/layer-pad"
	labelLayerKey    = "tae/v1/layer"
	labelLayerCommit = "tae/v1/layer-commit"
	labelLayeredPipe = "tae/v1/layered-pipe"
	labelRot         = "tae/v1/rot"
	labelRotID       = "tae/v1/rot-id"
)

// The layered mode is a distributed form of the nested scheme of Boneh, Eskandarian, Kim
// and Shih (ASIACRYPT 2020, construction 4.2). Every rotation adds a layer of keystream
// to the body. The secrets of the layers below are in slots of the header, masked. Unused
// slots have pads. So whoever moves an object does not learn how many layers it has.

// layerPad returns the unmasked value of slot i, counted from 1, of a fresh object.
func layerPad(c *[32]byte, i int) [32]byte {
	var buf [64]byte
	defer clear(buf[:])
	return hashInput(buf[:], labelLayerPad, c[:], []byte{byte(i)})
}

// layerKey derives the key of a layer from the secret of its rotation.
func layerKey(rho *Rho) [32]byte { return bodyKey(rho, labelLayerKey) }

// rotCommitment returns w', a hiding and binding commitment to the secret of a rotation.
func rotCommitment(rho *Rho) [32]byte { return bodyKey(rho, labelRot) }

// layeredIdentity returns the identity of a layered object after a rotation from epoch.
// As with movedIdentity, it can come from one object only.
//
// The rotator sends w' to the nodes, and a request is not bound to its sender. While the old
// epoch lives, one node together with the right to rotate can repeat the request and recover the
// whole token. With the rotated object, that gives the old header and the old body.
func layeredIdentity(keyset KeysetID, suite Suite, epoch uint16, id *Identity, w *[32]byte) Identity {
	var buf [128]byte
	return hashInput(buf[:], labelRotID, keyset[:], []byte{byte(suite)}, []byte{byte(epoch >> 8), byte(epoch)}, id[:], w[:])
}

// CommitmentSize returns the length of the key commitment at the start of a stream. A
// rotator chooses the keystream of its layer, and could so turn a commitment of 32 bytes
// into that of another secret. With 96 bytes that takes about 2^128 steps for up to 62
// layers.
func (p *Params) CommitmentSize() int {
	if p.Mode == ModeLayered {
		return 3 * commitSize
	}
	return commitSize
}

// keyCommitment returns the key commitment at the start of a stream's body.
func (p *Params) keyCommitment(rho *Rho) []byte {
	if p.Mode != ModeLayered {
		c := bodyKey(rho, labelCommitKey)
		return c[:]
	}
	var out []byte
	for i := range 3 {
		var buf [64]byte
		c := hashInput(buf[:], labelLayerCommit, rho[:], []byte{byte(i)})
		clear(buf[:])
		out = append(out, c[:]...)
	}
	return out
}

// pipeCommitment returns the hash that stands for the body of a pipe in its commitment w.
func (p *Params) pipeCommitment(commitment []byte) [32]byte {
	label := labelPipe
	if p.Mode == ModeLayered {
		label = labelLayeredPipe
	}
	return labelhash.New(label).Fixed(commitment).Sum()
}

// layers are the unmasked secrets of a layered object: those of its rotations, the latest
// first, and last that of the encryption, the base.
type layers [][32]byte

// readLayers separates the secrets from the pads that follow them. The base is the first
// secret that is followed by its pads. If a later one were accepted, pads could be passed
// off as layers.
func readLayers(h *Header, secret *[32]byte, slots [][32]byte) (layers, error) {
	padOf := layerPad
	if h.Suite == SuiteTAE3 {
		padOf = layerPad3
	}
	l := layers{*secret}
	for p := 0; p < len(slots); p++ {
		pad := padOf(&l[p], 1)
		if subtle.ConstantTimeCompare(pad[:], slots[p][:]) == 1 {
			break
		}
		l = append(l, slots[p])
	}
	base, good := &l[len(l)-1], 1
	for i, slot := range slots[len(l)-1:] {
		pad := padOf(base, i+1)
		good &= subtle.ConstantTimeCompare(pad[:], slot[:])
	}
	if h.Suite == SuiteTAE3 {
		for k := range l {
			l[k] = layerSecret3(&l[k])
		}
	}
	if good&boolBit(secretBorn(&l[0]) == h.Epoch) != 1 {
		return nil, ErrAuthentication
	}
	return l, nil
}

func secretBorn(c *[32]byte) uint16 { return binary.BigEndian.Uint16(c[RhoSize:]) }

func (l layers) wipe() { clear(l) }

// base returns the secret of the encryption.
func (l layers) base() *[32]byte { return &l[len(l)-1] }

// identity recomputes the present identity from the first one, rotation by rotation. A
// rotation hashes the epoch that the object left. That is the birth epoch of the secret
// that the object had there.
func (l layers) identity(keyset KeysetID, suite Suite, x Identity) Identity {
	for k := len(l) - 2; k >= 0; k-- {
		rho := Rho(l[k][:RhoSize])
		w := rotCommitment(&rho)
		x = layeredIdentity(keyset, suite, secretBorn(&l[k+1]), &x, &w)
		clear(rho[:])
	}
	return x
}

// keys returns the keys of the layers. The caller must clear them.
func (l layers) keys() [][32]byte {
	keys := make([][32]byte, len(l)-1)
	for k := range keys {
		keys[k] = layerKey((*Rho)(l[k][:RhoSize]))
	}
	return keys
}

// expand returns the keystream that removes the layers at any offset. The caller must
// wipe it.
func (l layers) expand() *ctrsum.Keys {
	keys := l.keys()
	defer clear(keys)
	return ctrsum.NewKeys(keys...)
}

// strip returns a reader of src without the layers, and a function that wipes its keys.
func (l layers) strip(src io.Reader) (stripped io.Reader, wipe func()) {
	keys := l.keys()
	defer clear(keys)
	if len(keys) == 0 {
		return src, func() {}
	}
	s := ctrsum.NewStream(keys...)
	return &cipher.StreamReader{S: s, R: src}, s.Wipe
}
