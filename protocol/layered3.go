package protocol

import (
	"encoding/binary"
	"errors"

	"github.com/gtank/ristretto255"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/dprf/ristretto"
	"github.com/tae/tae/sig/bls"
)

// Layered objects of TAE3 are those of layers.go with group elements as secrets, pads and
// masks (docs/spec/layered-tae3.md).

const (
	labelSlot3               = "tae/v1/slot3"
	labelLayeredAnswer       = "tae/v1/layered-answer"
	labelLayeredRotateAnswer = "tae/v1/layered-rotate-answer"

	layerPadDST = "tae/v1/layer-pad-ristretto255_XMD:SHA-512_R255MAP_RO_"
)

// A position in a batch would show that an object was rotated, since files are encrypted
// one by one.
var errLayeredBatch = errors.New("protocol: a layered tae3 request must have exactly one object")

func isLayered3(suite Suite, mode Mode) bool { return suite == SuiteTAE3 && mode == ModeLayered }

// headerLayers returns Params.Layers for the keyset's objects of a mode.
func (t *Terms) headerLayers(mode Mode) uint8 {
	if t.Suite == SuiteTAE3 && mode != ModeLayered {
		return 0
	}
	return t.Layers
}

// slots3 is the number of slots of each object in a TAE3 request: 0 if they are sealed.
type slots3 uint8

func (t *Terms) slots3(mode Mode) slots3 {
	if !isLayered3(t.Suite, mode) {
		return 0
	}
	return slots3(t.Layers)
}

func (s slots3) mode() Mode {
	if s == 0 {
		return ModeSealed
	}
	return ModeLayered
}

// width returns the number of values per object.
func (s slots3) width() int { return 1 + int(s) }

// inputs returns the DPRF inputs of the objects. Every party derives them from the
// identity: a client that could name them could ask for the masks of another object.
func (s slots3) inputs(ids [][dprf.IDSize]byte) *dprf.Inputs {
	if s == 0 {
		return dprf.NewInputs(ids)
	}
	return dprf.NewInputs(slotInputs(&ids[0], s.width()))
}

// oldInputs returns the inputs whose values a rotation subtracts.
func (s slots3) oldInputs(ids [][dprf.IDSize]byte) *dprf.Inputs {
	if s == 0 {
		return dprf.NewInputs(ids)
	}
	return dprf.NewShiftedInputs(slotInputs(&ids[0], int(s)))
}

func slotInputs(x *[dprf.IDSize]byte, count int) [][dprf.IDSize]byte {
	inputs := make([][dprf.IDSize]byte, count)
	var buf [64]byte
	for i := range inputs {
		inputs[i] = hashInput(buf[:], labelSlot3, x[:], []byte{byte(i)})
	}
	return inputs
}

// drawLayerSecret draws an element with born in bytes 1 and 2 of its encoding. The number
// of tries, four on average, is independent of the result.
func drawLayerSecret(seed *[32]byte, born uint16) *ristretto255.Element {
	ctr, m := aesCTR(seed), ristretto255.NewElement()
	var b [dprf.ElementSize]byte
	defer clear(b[:])
	for {
		clear(b[:])
		ctr.XORKeyStream(b[:], b[:])
		binary.BigEndian.PutUint16(b[1:], born)
		b[0] &^= 0x01
		b[31] &^= 0x80
		if m.Decode(b[:]) == nil {
			return m
		}
	}
}

// layerSecret3 converts an encoded element to rho || born, the form that both suites share.
func layerSecret3(m *[32]byte) [32]byte {
	rho := rhoOfEncoded(m[:])
	defer clear(rho[:])
	return masked(&rho, binary.BigEndian.Uint16(m[1:]))
}

func padElement(m *[32]byte, i int) *ristretto255.Element {
	message := append(m[:], byte(i))
	defer clear(message)
	return ristretto.HashToGroup(ristretto255.NewElement(), message, []byte(layerPadDST))
}

// layerPad3 is layerPad for TAE3.
func layerPad3(m *[32]byte, i int) [32]byte { return encodeElement(padElement(m, i)) }

func encodeElement(e *ristretto255.Element) (b [32]byte) {
	e.Encode(b[:0])
	return b
}

// maskedPads returns the slots of a fresh object.
func maskedPads(m *ristretto255.Element, masks []*ristretto255.Element) [][32]byte {
	secret := encodeElement(m)
	defer clear(secret[:])
	slots := make([][32]byte, len(masks))
	for i, y := range masks {
		pad := padElement(&secret, i+1)
		slots[i] = encodeElement(pad.Add(pad, y))
	}
	return slots
}

// readLayered3 parses the only item of a layered decrypt or rotate request.
func readLayered3(b []byte, t *target) (moving3, error) {
	const end = 2 + dprf.IDSize + bls.SignatureSize
	size := end
	if t.op == OpRotate {
		size += 32 // w'
	}
	if len(b) != size || binary.BigEndian.Uint16(b) != 1 {
		return moving3{}, errLayeredBatch
	}
	it := moving3{item3: item3{id: Identity(b[2:]), count: 1, proof: b[2+dprf.IDSize : end], layered: true}}
	if t.op == OpRotate {
		it.next = layeredIdentity(t.keyset, t.suite, t.epoch, &it.id, (*[32]byte)(b[end:]))
	}
	return it, nil
}

// decryptItems3 parses the items of a TAE3 decrypt request of either mode.
func (t *target) decryptItems3(b []byte, most int) ([]item3, error) {
	if t.mode != ModeLayered {
		return readDecrypt3(b, most)
	}
	it, err := readLayered3(b, t)
	if err != nil {
		return nil, err
	}
	return []item3{it.item3}, nil
}

// rotateItems3 parses the items of a TAE3 rotate request of either mode.
func (t *target) rotateItems3(b []byte, most int) ([]moving3, error) {
	if t.mode != ModeLayered {
		return readRotate3(b, &Certificate{Terms: Terms{Keyset: t.keyset, Suite: t.suite, Epoch: t.epoch}}, most)
	}
	it, err := readLayered3(b, t)
	if err != nil {
		return nil, err
	}
	return []moving3{it}, nil
}
