package recall

import (
	"fmt"
	"slices"

	"github.com/tae/tae/internal/cluster/description"
	"github.com/tae/tae/internal/node/backupdir"
	"github.com/tae/tae/protocol"
)

// SameSharing returns why a node cannot serve the share in a file under the active terms.
func SameSharing(file *backupdir.Epoch, active *protocol.Terms, node [32]byte) error {
	old := file.Attempt.Terms()
	switch index := old.Position(file.Signer); {
	case old.Suite != active.Suite || old.Modes != active.Modes || old.Layers != active.Layers || old.N != active.N || old.T != active.T:
		return fmt.Errorf("epoch %d is shared %d of %d, but the keyset is now %d of %d", old.Epoch, old.T, old.N, active.T, active.N)
	case index != active.Position(node):
		return fmt.Errorf("the file holds the share of member %d, but this node is member %d", index, active.Position(node))
	}
	return nil
}

// beside returns the certificate of an earlier epoch if clients accept it beside the active
// terms, and otherwise its description.
func beside(cert *protocol.Certificate, active *protocol.Terms) *protocol.Certificate {
	if cert.Version != active.Version || !slices.Equal(cert.Members, active.Members) {
		return description.Of(cert, active)
	}
	return cert
}
