package creation

import (
	"bytes"
	"encoding/binary"

	"github.com/tae/tae/protocol"
)

// HoldRequest returns a request of OpEncrypt or OpDecrypt whose only effect is to hold the deletion of
// a keyset. A node records it as a use if the client has that right, but cannot serve it, since its
// quorum is empty. It needs nothing that a released node lacks.
func HoldRequest(op protocol.Op, keyset protocol.KeysetID, epoch uint16) []byte {
	const flags, attemptAndGeneration, quorumSize = 0, 2 + 4, 0
	b := []byte{wireVersion, byte(op), byte(protocol.SuiteTAE1), byte(protocol.ModeSealed), flags}
	b = append(b, keyset[:]...)
	b = binary.BigEndian.AppendUint16(b, epoch)
	b = append(b, make([]byte, attemptAndGeneration)...)
	b = append(b, quorumSize)
	if op == protocol.OpDecrypt {
		return binary.BigEndian.AppendUint16(b, 0) // no items
	}
	b = append(b, make([]byte, 1+32)...) // no commitments, and a secret of zeros
	b = binary.BigEndian.AppendUint16(b, 1)
	return append(b, bytes.Repeat([]byte{0xff}, 32)...) // an item of zeros would be a probe, which holds nothing
}
