package protocol

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/base/bufpool"
)

// A rotation updates objects from a retired epoch to the active one. A node verifies the
// old proof and derives the new identity itself. It answers with the difference between
// the object's values in both epochs; the values themselves never leave the node. The sum
// of the differences turns the masked value under the old mask into that under the new
// one. Neither the client that asks nor the storage learns a mask or a plaintext.

// ErrMove reports two epochs between which objects cannot be rotated.
var ErrMove = errors.New("protocol: objects cannot be rotated between these epochs")

// checkMove checks that objects of one epoch can be rotated to the other.
func checkMove(from, to *Certificate) error {
	switch {
	case from.Keyset != to.Keyset || from.Suite != to.Suite:
		return fmt.Errorf("%w: they belong to different keysets", ErrMove)
	case from.Epoch >= to.Epoch:
		return fmt.Errorf("%w: from epoch %d to epoch %d; the target epoch must be newer", ErrMove, from.Epoch, to.Epoch)
	case from.N != to.N || from.T != to.T || from.Generation != to.Generation:
		// Both epochs need the same quorum and the same assignment or factors.
		return fmt.Errorf("%w: epochs %d and %d have different nodes, thresholds or generations", ErrMove, from.Epoch, to.Epoch)
	case from.Suite == SuiteTAE3 && !slices.Equal(from.Members, to.Members):
		// Two reshares of one base have the same generation. Values that span both would give
		// a corrupt node more than the difference of the masks.
		return fmt.Errorf("%w: epochs %d and %d come from reshares among different members", ErrMove, from.Epoch, to.Epoch)
	case from.Layers != to.Layers:
		return fmt.Errorf("%w: epochs %d and %d have different numbers of layers", ErrMove, from.Epoch, to.Epoch)
	}
	return nil
}

// rotateItems are the items of a TAE1 rotate request, of size bytes each (section 8.3).
// Sealed: the source, and the tags of the present identity. Layered: identity, tags, and
// the rotator's commitment w'. Ring modes: identity, tags, opening, and the rotator's r'.
type rotateItems struct {
	b           []byte
	count, size int
	target      *target
}

// readRotate parses the items of a rotate request.
func readRotate(b []byte, t *target, keys int) (r rotateItems, err error) {
	if len(b) < 2 {
		return r, errors.New("items are cut off")
	}
	r = rotateItems{b: b[2:], count: int(binary.BigEndian.Uint16(b)), target: t, size: sourceSize + dprf.TagSize*keys}
	switch {
	case t.mode == ModeLayered:
		r.size = 32 + dprf.TagSize*keys + 32
	case t.mode.Ring():
		r.size = 32 + dprf.TagSize*keys + openingSize + 32
	}
	if r.count == 0 || len(r.b) != r.count*r.size {
		return rotateItems{}, errors.New("wrong length for the number of items and tags")
	}
	for i := 0; i < r.count && t.mode != ModeLayered; i++ {
		var err error
		if t.mode.Ring() {
			_, err = readOpening(r.b[(i+1)*r.size-32-openingSize:], t.epoch)
		} else {
			_, err = readSource(r.b[i*r.size:], t.epoch)
		}
		if err != nil {
			return rotateItems{}, fmt.Errorf("item %d: %w", i, err)
		}
	}
	return r, nil
}

// identify sets w.ids to the present identities of the n items from number from on, and
// w.next to their identities after the rotation.
func (r *rotateItems) identify(w *work, from, n int) {
	t := r.target
	if t.mode != ModeLayered && !t.mode.Ring() {
		r.identifySealed(w, from, n)
		return
	}
	for k := range n {
		b := r.b[(from+k)*r.size:][:r.size]
		id, last := Identity(b), (*[32]byte)(b[r.size-32:])
		w.ids[k] = id
		if t.mode == ModeLayered {
			w.next[k] = layeredIdentity(t.keyset, t.suite, t.epoch, &id, last)
			continue
		}
		opening := r.opening(from + k)
		child := opening.child(t.keyset, t.suite, t.epoch, last)
		w.next[k] = child.identity(t.keyset, t.suite)
	}
}

// identifySealed hashes the sources of sealed items together.
func (r *rotateItems) identifySealed(w *work, from, n int) {
	t := r.target
	for k := range n {
		w.sources[k].read(r.b[(from+k)*r.size:]) // readRotate has checked it
	}
	w.hashes.movedIDs(t.keyset, t.suite, w.sources[:n], w.ids[:n])
	for k := range n {
		w.sources[k].descend(t.epoch, &w.ids[k])
	}
	w.hashes.movedIDs(t.keyset, t.suite, w.sources[:n], w.next[:n])
}

func (r *rotateItems) opening(i int) Opening {
	opening, _ := readOpening(r.b[(i+1)*r.size-32-openingSize:], r.target.epoch) // cannot fail, since readRotate has checked it
	return opening
}

// fromProof returns the request from the proof of item i on.
func (r *rotateItems) fromProof(i int) []byte {
	if mode := r.target.mode; mode == ModeLayered || mode.Ring() {
		return r.b[i*r.size+dprf.IDSize:]
	}
	return r.b[i*r.size+sourceSize:]
}

// check is identify, and accepts the items whose proof and, if they have one, whose opening
// verify.
func (r *rotateItems) check(share *dprf.Share, w *work, from, n int) {
	r.identify(w, from, n)
	t := r.target
	share.VerifyEach(&w.sc, w.accepted[:], uint8(t.mode), w.ids[:n], r.fromProof(from), r.size, false)
	for k := 0; k < n && t.mode.Ring(); k++ {
		w.checkOpening(t, k, r.opening(from+k))
	}
}

// rotate answers a rotate request of TAE1 with the differences, and with the tags of the
// new identities. The node derives each new identity from the one whose tags it has just
// verified, so that it can come from one object only. If the client could name the new
// identity, it could have two differences that share a value.
func (s *Server) rotate(caller Caller, from, to *Epoch, t *target, keys []int, rest []byte) ([]byte, error) {
	cert := to.Certificate
	r, err := readRotate(rest, t, from.Share.Layout().Keys())
	if err != nil {
		return nil, err
	}
	if r.count > int(cert.Limits.MaxBatch) {
		return nil, refuse(CodeTooLarge, "%d items, at most %d are allowed in one request", r.count, cert.Limits.MaxBatch)
	}
	form := shapeRotate.of(t.mode, cert.Layers)
	if err := checkAnswerSize(form.size(r.count, len(keys), t.detail)); err != nil {
		return nil, err
	}
	if refusal := s.gate(caller, cert.Name, OpRotate, r.count); refusal != nil {
		return nil, refusal
	}
	answer := bufpool.Get(2 + form.size(r.count, len(keys), t.detail))
	answer[0], answer[1] = wireVersion, byte(CodeOK)
	items := answer[2+form.start(r.count):]
	w := newWork()
	defer w.done()
	w.moves(&form, t.mode, from.Share, to.Share)
	w.fill(items, r.count, t, keys, func(first, n int) {
		r.check(from.Share, w, first, n)
		w.setCodes(answer[2+first:][:n])
		s.audit.addChunk(w, n, r.count)
	})
	slots := t.mode == ModeLayered
	verifying := from.Share.Layout().HeldBy(s.node) // all of them have verified tags
	return release(answer, from.Share.Intact(verifying, slots) && to.Share.Intact(keys, slots))
}
