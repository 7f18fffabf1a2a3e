package protocol

import (
	"encoding/binary"
	"encoding/hex"

	"github.com/tae/tae/dprf"
)

// auditIDSize is the length of an audit ID in bytes. A collision can only add a match to a
// search of the audit log, never hide one.
const auditIDSize = 8

// AuditID returns the identifier under which nodes log decryptions and rotations of the
// object: the first 8 bytes of its identity, in hexadecimal (docs/spec.md section 11.4).
// It is not secret. Rotation changes it, and the audit log links the old one to the new.
func (h *Header) AuditID() string {
	id := h.ID()
	return hex.EncodeToString(id[:auditIDSize])
}

// AuditIDs returns the audit IDs of the objects that a node served in its response to a
// decrypt or rotate request, without the items that it rejected. The IDs are binary,
// 8 bytes each, and concatenated. For a rotation, rotated has the new IDs in the same order.
// Both are empty for other operations, refusals and malformed input.
func AuditIDs(req, response []byte) (ids, rotated []byte) {
	t, rest, err := readTarget(req)
	if err != nil || t.op != OpDecrypt && t.op != OpRotate || len(rest) < 2 {
		return nil, nil
	}
	count := int(binary.BigEndian.Uint16(rest))
	if count == 0 || len(response) < 2+count || Code(response[1]) != CodeOK {
		return nil, nil
	}
	codes := response[2:]
	allOrNothing := t.suite == SuiteTAE3 && t.op == OpRotate // has no codes
	ids = make([]byte, 0, auditIDSize*count)
	if t.op == OpRotate {
		rotated = make([]byte, 0, auditIDSize*count)
	}
	add := func(i int, id, next []byte) {
		if !allOrNothing && Code(codes[i]) != CodeOK {
			return
		}
		ids = appendAuditID(ids, id)
		if next != nil {
			rotated = appendAuditID(rotated, next)
		}
	}
	if t.suite == SuiteTAE3 {
		eachIdentity3(&t, rest, add)
	} else {
		eachIdentity(&t, rest[2:], count, add)
	}
	return ids, rotated
}

// HandleAudited is Handle followed by AuditIDs. It is faster for TAE1 rotations, whose
// identities it hashes only once.
func (s *Server) HandleAudited(caller Caller, req []byte) (response, ids, rotated []byte) {
	var noted auditIDs
	noting := *s
	noting.audit = &noted
	response = noting.Handle(caller, req)
	if noted.before == nil {
		noted.before, noted.after = AuditIDs(req, response)
	}
	return response, noted.before, noted.after
}

// auditIDs are those of the rotated items of a request.
type auditIDs struct{ before, after []byte }

// addChunk notes the accepted items among the first n of w, in a request of count items.
// a may be nil.
func (a *auditIDs) addChunk(w *work, n, count int) {
	if a == nil {
		return
	}
	if a.before == nil {
		a.before, a.after = make([]byte, 0, auditIDSize*count), make([]byte, 0, auditIDSize*count)
	}
	for k := range n {
		if w.accepted[k] {
			a.before, a.after = appendAuditID(a.before, w.ids[k][:]), appendAuditID(a.after, w.next[k][:])
		}
	}
}

func appendAuditID(ids, id []byte) []byte {
	return binary.NativeEndian.AppendUint64(ids, binary.NativeEndian.Uint64(id))
}

// eachIdentity visits the identity of each TAE1 item and, in a rotation, its next identity.
func eachIdentity(t *target, items []byte, count int, visit func(i int, id, next []byte)) {
	size, least := len(items)/count, sourceSize
	switch {
	case t.op == OpDecrypt:
		least = dprf.IDSize
	case t.mode.Ring():
		least = 2*dprf.IDSize + openingSize
	}
	if size < least {
		return
	}
	if t.op == OpDecrypt {
		for i := range count {
			visit(i, items[i*size:], nil)
		}
		return
	}
	r, w := rotateItems{b: items, count: count, size: size, target: t}, newWork()
	defer w.done()
	for i := range count {
		k := i % together
		if k == 0 {
			r.identify(w, i, min(together, count-i))
		}
		visit(i, w.ids[k][:], w.next[k][:])
	}
}

// eachIdentity3 is eachIdentity for TAE3. A malformed request has no items.
func eachIdentity3(t *target, rest []byte, visit func(i int, id, next []byte)) {
	if t.op == OpDecrypt {
		items, _ := t.decryptItems3(rest, MaxBatchLimit)
		for i := range items {
			visit(i, items[i].id[:], nil)
		}
		return
	}
	items, _ := t.rotateItems3(rest, MaxBatchLimit)
	for i := range items {
		visit(i, items[i].id[:], items[i].next[:])
	}
}
