package protocol

import (
	"crypto/subtle"
	"encoding/binary"

	"github.com/tae/tae/internal/crypto/hashrows"
	"github.com/tae/tae/internal/crypto/labelhash"
)

// together is how many items are hashed at once.
const together = 16

// hashes is the memory for hashing several items at once. The inputs of one kind have the
// same length.
type hashes struct {
	pads, bodies, commitments, identities, moved, headers hashrows.Rows
	sums                                                  [][hashrows.Size]byte
}

// room returns memory for n sums.
func (h *hashes) room(n int) [][hashrows.Size]byte {
	if n > len(h.sums) {
		clear(h.sums)
		h.sums = make([][hashrows.Size]byte, max(n, together))
	}
	return h.sums[:n]
}

// freshIdentities fills out with the identities of the items of a request from number
// `from` on.
func (h *hashes) freshIdentities(context *[32]byte, r *encryptRequest, from int, out [][hashrows.Size]byte) {
	h.identities.Reset(len(out), encSize)
	for k := range out {
		putEnc(h.identities.Row(k), context, (*[32]byte)(r.item(from+k)))
	}
	h.identities.Sum(out)
}

// movedIDs writes the identities of at most `together` sources to out.
func (h *hashes) movedIDs(keyset KeysetID, suite Suite, sources []Source, out [][hashrows.Size]byte) {
	var at [together]int
	moved := 0
	for k := range sources {
		if out[k] = sources[k].X0; sources[k].Moved {
			at[moved] = k
			moved++
		}
	}
	h.moved.Reset(moved, movedSize)
	for k, i := range at[:moved] {
		putMoved(h.moved.Row(k), keyset, suite, &sources[i])
	}
	sums := h.room(moved)
	h.moved.Sum(sums)
	for k, i := range at[:moved] {
		out[i] = sums[k]
	}
}

// digests writes the digests of at most `together` headers to out.
func (h *hashes) digests(headers []*Header, out [][32]byte) {
	size := headers[0].Size()
	same := true
	for _, x := range headers {
		same = same && x.Size() == size
	}
	if !same {
		for k, x := range headers {
			out[k] = x.Digest()
		}
		return
	}
	h.headers.Reset(len(headers), 1+len(labelOldHeader)+8+size)
	for k, x := range headers {
		b := labelhash.Prefix(h.headers.Row(k)[:0], labelOldHeader)
		x.Append(binary.BigEndian.AppendUint64(b, uint64(size)))
	}
	h.headers.Sum(out)
}

// wipe erases the secrets.
func (h *hashes) wipe() {
	h.pads.Wipe()
	h.bodies.Wipe()
	h.commitments.Wipe()
	clear(h.sums)
}

// A sealer encrypts the bodies of messages in place, and computes their commitments and
// identities.
type sealer struct {
	e       *Encryption
	context [32]byte
	aad     []byte   // of the message before
	ad      [32]byte // their hash
}

// seal does this for the messages whose numbers start with from, at most `together` of
// them.
func (s *sealer) seal(from int, messages []Message) {
	e, h := s.e, &s.e.hashes
	var at [together][]byte
	for k := range messages {
		at[k] = s.body(from + k)
	}
	h.keystreams(len(messages), func(k int) (*Rho, []byte) { return &e.rhos[from+k], at[k] })
	bodies := h.bodyHashes(at[:len(messages)])
	h.commitments.Reset(len(messages), freshSize)
	for k := range messages {
		// The messages of a batch often have the same associated data.
		if aad := messages[k].AAD; from+k == 0 || string(aad) != string(s.aad) {
			s.aad, s.ad = aad, aadHash(&e.shared, aad)
		}
		putFresh(h.commitments.Row(k), &e.rhos[from+k], e.born(), &bodies[k], &s.ad)
	}
	sums := h.room(len(messages))
	h.commitments.Sum(sums)
	h.identities.Reset(len(messages), encSize)
	for k := range messages {
		e.items[from+k].w = sums[k]
		putEnc(h.identities.Row(k), &s.context, &sums[k])
	}
	h.identities.Sum(sums)
	for k := range messages {
		e.items[from+k].x = sums[k]
	}
}

func (s *sealer) body(i int) []byte { return s.e.items[i].object[s.e.headerSize(i):] }

// keystreams XORs the keystreams of count items into their bodies.
func (h *hashes) keystreams(count int, item func(k int) (*Rho, []byte)) {
	blocks := 0
	for k := range count {
		rho, b := item(k)
		if len(b) > padLimit {
			keystream(rho, b)
			continue
		}
		blocks += (len(b) + hashrows.Size - 1) / hashrows.Size
	}
	h.pads.Reset(blocks, padSize)
	at := 0
	for k := range count {
		rho, b := item(k)
		for block := 0; len(b) <= padLimit && block*hashrows.Size < len(b); block++ {
			putPad(h.pads.Row(at), rho, uint32(block))
			at++
		}
	}
	sums := h.room(blocks)
	h.pads.Sum(sums)
	at = 0
	for k := range count {
		_, b := item(k)
		if len(b) > padLimit {
			continue
		}
		for ; len(b) > 0; at++ {
			if len(b) < hashrows.Size {
				subtle.XORBytes(b, b, sums[at][:])
				b = nil
				continue
			}
			xor32((*[32]byte)(b), &sums[at])
			b = b[hashrows.Size:]
		}
	}
}

// bodyHashes hashes encrypted bodies. It hashes them at once if they are short and have
// the same length.
func (h *hashes) bodyHashes(bodies [][]byte) (out [together][32]byte) {
	n := len(bodies[0])
	same := n <= padLimit
	for _, b := range bodies {
		same = same && len(b) == n
	}
	if !same {
		for k, b := range bodies {
			out[k] = messageHash(b)
		}
		return out
	}
	h.bodies.Reset(len(bodies), len(prefixBody)+n)
	for k, b := range bodies {
		row := h.bodies.Row(k)
		copy(row[copy(row, prefixBody):], b)
	}
	h.bodies.Sum(out[:len(bodies)])
	return out
}
