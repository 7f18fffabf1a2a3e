package node

import (
	"bytes"

	"go.uber.org/zap"

	"github.com/tae/tae/protocol"
)

const corruptionRemedy = "test the machine's memory, then restart the node"

var corruptKeysAnswer = protocol.ErrCorruptKeys.Append(nil)

// noteCorruption stops all encryption and rotation once the server has found a corrupted key.
// The other keys lie in the same memory.
func (n *Node) noteCorruption(answer []byte) {
	if bytes.Equal(answer, corruptKeysAnswer) && n.keysets.NoteCorruption() {
		n.log.Error(protocol.ErrCorruptKeys.Text, zap.String("remedy", corruptionRemedy))
	}
}

// stopped reports whether corrupted keys rule out an operation. Decryption goes on, since
// clients verify its results.
func (n *Node) stopped(op protocol.Op) bool {
	return (op == protocol.OpEncrypt || op == protocol.OpRotate) && n.keysets.Corrupted()
}
