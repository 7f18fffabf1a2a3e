package protocol

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// The layered mode a second time, from docs/spec.md alone.

func refSlot(key []byte, slot int, x []byte) []byte {
	mask := refDerive(key, "tae/v1/dprf/mask")
	return append(refM(mask, 2, slot, 0, x), refM(mask, 2, slot, 1, x)...)
}

// refSlots is F(x, "slot", i) for i = 0, which is "dec", to slots.
func refSlots(keys [][]byte, slots int, x []byte) (out [][]byte) {
	out = append(out, refF(keys, x))
	for i := 1; i <= slots; i++ {
		sum := make([]byte, 32)
		for _, k := range keys {
			sum = refXOR(sum, refSlot(k, i, x))
		}
		out = append(out, sum)
	}
	return out
}

func refPad(c []byte, i int) []byte {
	h := refH("tae/v1/layer-pad", c, []byte{byte(i)})
	return h[:]
}

func refRotID(keyset []byte, epoch int, x, rho []byte) []byte {
	return refRotIDOf(1, keyset, epoch, x, rho)
}

func refRotIDOf(suite byte, keyset []byte, epoch int, x, rho []byte) []byte {
	w := refH("tae/v1/rot", rho)
	h := refH("tae/v1/rot-id", keyset, []byte{suite}, refU16(epoch), x, w[:])
	return h[:]
}

func refLayer(rho, body []byte) []byte {
	key := refH("tae/v1/layer", rho)
	return refXOR(body, refCTR(key[:], len(body)))
}

// A refLayered is a layered object cut into its parts.
type refLayered struct {
	params, x, tags []byte
	epoch           int
	masked          []byte
	slots           [][]byte
	body            []byte
}

func refSplit(object []byte) (o refLayered) {
	o.params, o.epoch, o.x = object[:30], int(binary.BigEndian.Uint16(object[30:])), object[32:64]
	count := int(binary.BigEndian.Uint16(object[64:]))
	rest := object[66:]
	o.tags, rest = rest[:16*count], rest[16*count:]
	o.masked, rest = rest[:32], rest[32:]
	for range object[13] {
		o.slots, rest = append(o.slots, rest[:32]), rest[32:]
	}
	o.body = rest
	return o
}

func (o *refLayered) join() []byte {
	return slices.Concat(o.params, refU16(o.epoch), o.x, refU16(len(o.tags)/16), o.tags, o.masked, bytes.Join(o.slots, nil), o.body)
}

// unmask returns c_0 and the values of the slots.
func (o *refLayered) unmask(keys [][]byte) (c [][]byte) {
	masks := refSlots(keys, len(o.slots), o.x)
	for i, v := range append([][]byte{o.masked}, o.slots...) {
		c = append(c, refXOR(v, masks[i]))
	}
	return c
}

// refOpenLayered decrypts a layered object with all keys of its epoch.
func refOpenLayered(rules refRules, keys [][]byte, object, aad []byte) (m, j []byte, err error) {
	o := refSplit(object)
	if !rules.noTags && !bytes.Equal(o.tags, refTags(keys, 2, o.x)) {
		return nil, nil, errRef
	}
	return refReadLayered(rules, &o, o.unmask(keys), aad)
}

// refReadLayered reads an object whose values are unmasked.
func refReadLayered(rules refRules, o *refLayered, c [][]byte, aad []byte) (m, j []byte, err error) {
	slots := len(o.slots)
	p := slots
	for i := slots - 1; i >= 0; i-- {
		if bytes.Equal(c[i+1], refPad(c[i], 1)) {
			p = i
			if rules.lastBase {
				break
			}
		}
	}
	for i := 1; i <= slots-p; i++ {
		if !rules.noPads && !bytes.Equal(c[p+i], refPad(c[p], i)) {
			return nil, nil, errRef
		}
	}
	body := o.body
	for i := range p {
		body = refLayer(c[i][:30], body)
	}
	rho, born := c[p][:30], int(binary.BigEndian.Uint16(c[p][30:]))
	var commitment []byte
	for i := range 3 {
		h := refH("tae/v1/layer-commit", rho, []byte{byte(i)})
		commitment = append(commitment, h[:]...)
	}
	var x0 []byte
	check := func(j, r, hb []byte) bool {
		ctx := refSession{o.params[14:30], int(o.params[9]), j, r}.contextWith(rules)
		x0 = refX(ctx, refCommit(rules, rho, born, hb, o.params, aad))
		x := x0
		for i := p - 1; i >= 0; i-- {
			x = refRotIDOf(o.params[9], o.params[14:30], int(binary.BigEndian.Uint16(c[i+1][30:])), x, c[i][:30])
		}
		fresh := rules.noBorn || int(binary.BigEndian.Uint16(c[0][30:])) == o.epoch
		return fresh && (rules.noX0 || bytes.Equal(x, o.x))
	}
	return refOpenBody(rules, Kind(o.params[11]), rho, func() []byte { return x0 }, body, commitment, "tae/v1/layered-pipe", check)
}

// refRotateLayered moves an object with all keys of both epochs.
func refRotateLayered(old, keys [][]byte, object []byte, to int, rho []byte) []byte {
	o := refSplit(object)
	x := refRotID(o.params[14:30], o.epoch, o.x, rho)
	a, b := refSlots(old, len(o.slots), o.x), refSlots(keys, len(o.slots), x)
	n := refLayered{params: o.params, x: x, tags: refTags(keys, 2, x), epoch: to, masked: refXOR(slices.Concat(rho, refU16(to)), b[0]), body: refLayer(rho, o.body)}
	below := append([][]byte{o.masked}, o.slots...)
	for i := range o.slots {
		n.slots = append(n.slots, refXOR(below[i], refXOR(a[i], b[i+1])))
	}
	return n.join()
}
