package protocol

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/sig"
	"github.com/tae/tae/sig/bls"
)

// Evidence is a lie that third parties can check: the signed answer of a node whose proof
// or partial signature does not verify. It has the values of that node only, and no mask
// or opening.
//
// Do not log a struct that holds it: in an unexported field, fmt can show the node's values.
type Evidence struct{ answer answer3 }

const (
	evidenceMagic   = "TAEB"
	evidenceVersion = 1
	evidenceLayered = 2 // the version for a layered object
)

// Node returns the index of the node that lied.
func (e *Evidence) Node() int { return e.answer.node }

// Certificate returns the certificate of the epoch to which the answer belongs.
func (e *Evidence) Certificate() *Certificate { return e.answer.cert }

// Append appends the canonical encoding.
func (e *Evidence) Append(b []byte) []byte {
	a := &e.answer
	cert := a.cert.Append(nil)
	version := byte(evidenceVersion)
	if a.slots > 0 {
		version = evidenceLayered
	}
	b = append(append(b, evidenceMagic...), version)
	b = binary.BigEndian.AppendUint32(b, uint32(len(cert)))
	b = append(append(b, cert...), byte(a.op), byte(a.node))
	b = append(b, a.request[:]...)
	b = binary.BigEndian.AppendUint16(b, uint16(len(a.ids)))
	if a.move != nil {
		b = a.move.append(b)
	}
	for i := range a.ids {
		b = binary.BigEndian.AppendUint16(b, a.positions[i])
		b = append(b, a.ids[i][:]...)
		for _, v := range a.valuesOf(i) {
			b = append(b, v[:]...)
		}
	}
	b = append(append(append(b, a.proofBytes()...), a.partial[:]...), a.root[:]...)
	return append(b, a.signature[:]...)
}

// ParseEvidence parses evidence. Verify decides whether it convicts the node.
func ParseEvidence(b []byte) (*Evidence, error) {
	bad := fmt.Errorf("protocol: malformed evidence")
	head := len(evidenceMagic) + 1 + 4
	if len(b) < head || string(b[:len(evidenceMagic)]) != evidenceMagic {
		return nil, bad
	}
	version := b[len(evidenceMagic)]
	if version != evidenceVersion && version != evidenceLayered {
		return nil, bad
	}
	size := uint64(binary.BigEndian.Uint32(b[head-4:]))
	b = b[head:]
	if size > uint64(len(b)) {
		return nil, bad
	}
	cert, err := ParseCertificate(b[:size])
	if err != nil {
		return nil, err
	}
	if b = b[size:]; len(b) < 2+32+2 || cert.Suite != SuiteTAE3 {
		return nil, bad
	}
	e := &Evidence{answer3{cert: cert, op: Op(b[0]), node: int(b[1]), request: [32]byte(b[2:])}}
	a := &e.answer
	count := int(binary.BigEndian.Uint16(b[34:]))
	b = b[36:]
	if count < 1 || count > MaxBatchLimit || a.node < 1 || a.node > cert.N || a.op != OpEncrypt && a.op != OpDecrypt && a.op != OpRotate {
		return nil, bad
	}
	if version == evidenceLayered {
		if a.slots = cert.slots3(ModeLayered); a.slots == 0 || count != 1 {
			return nil, bad
		}
	}
	if a.op == OpRotate {
		if a.move, b, err = readMove3(b, cert, count); err != nil {
			return nil, err
		}
	}
	item := 2 + dprf.IDSize + a.slots.width()*dprf.ElementSize
	if len(b) != count*item+len(a.proofBytes())+bls.SignatureSize+32+sig.Size {
		return nil, bad
	}
	for i := range count {
		p := b[i*item:]
		a.positions = append(a.positions, binary.BigEndian.Uint16(p))
		a.ids = append(a.ids, [dprf.IDSize]byte(p[2:]))
		for at := 2 + dprf.IDSize; at < item; at += dprf.ElementSize {
			a.values = append(a.values, [dprf.ElementSize]byte(p[at:]))
		}
	}
	r := bytes.NewReader(b[count*item:])
	for _, out := range [][]byte{a.proofBytes(), a.partial[:], a.root[:], a.signature[:]} {
		_, _ = r.Read(out) // the length was checked
	}
	return e, nil
}

// Verify checks the evidence. members are the keys of the members, from the caller's own
// configuration. It returns what the node did wrong; an error means that the evidence
// convicts nobody.
func (e *Evidence) Verify(members [][32]byte) (string, error) {
	a := &e.answer
	if _, err := a.cert.VerifyAmong(members); err != nil {
		return "", err
	}
	if !sig.Verify(a.cert.Members[a.node-1][:], labelAnswer, a.digest(), a.signature[:]) {
		return "", fmt.Errorf("protocol: the response is not signed by node %d", a.node)
	}
	if err := a.cert.Prepare(); err != nil {
		return "", err
	}
	if a.move != nil {
		if err := a.move.check(a.cert, members); err != nil {
			return "", err
		}
	}
	if _, ok := a.verifyProof(a.slots.inputs(a.madeIDs())); !ok {
		return "signed values with a proof that does not verify", nil
	}
	if a.op != OpDecrypt && !a.rootFits() {
		return "signed a Merkle root that does not match the identities", nil
	}
	if a.op != OpDecrypt && !a.partialGood() {
		return "signed a response with a partial signature that does not verify", nil
	}
	return "", fmt.Errorf("protocol: the response of node %d is valid", a.node)
}

func (a *answer3) rootFits() bool {
	ids := a.madeIDs()
	leaves := make([][32]byte, len(ids))
	for i := range ids {
		leaves[i] = merkleLeaf(a.slots.mode(), (*Identity)(&ids[i]))
	}
	root, _ := merkleTree(leaves)
	return root == a.root
}

// partialGood reports whether the partial signature verifies under the node's public
// share.
func (a *answer3) partialGood() bool {
	c := a.signer()
	key, err := c.partialKey(a.node)
	if err != nil {
		return false
	}
	s, err := bls.ParseSignature(a.partial[:])
	return err == nil && key.Verify(batchMessage(c.Keyset, c.Suite, c.Epoch, len(a.ids), &a.root), s)
}
