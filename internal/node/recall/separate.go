package recall

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"

	"github.com/tae/tae/internal/node/backupdir"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/protocol"
)

// SeparateFile makes a directory that of a separate cluster's node. It is sealed, and holds the
// plaintext of an epoch file.
const SeparateFile = "recalled.tae"

// Separate returns the only epoch that a node of a separate cluster serves, and its server. Both
// are nil for any other node. The server only decrypts: new objects would be lost with the cluster.
func Separate(s *store.Sealer, key ed25519.PrivateKey, self int, gate protocol.Gate, ledger protocol.Ledger) (*protocol.Terms, *protocol.Server, error) {
	plain, err := s.Read(SeparateFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil
	} else if err != nil {
		return nil, nil, err
	}
	defer plain.Wipe()
	file, err := backupdir.ParseEpoch(plain)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", SeparateFile, err)
	}
	cert := file.Attempt.Certificate()
	e, err := load(file, cert, key)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", SeparateFile, err)
	}
	k := &protocol.ServedKeyset{Active: e, Epochs: map[uint16]*protocol.Epoch{cert.Epoch: e}}
	if file.Active != nil {
		k.Active = &protocol.Epoch{Certificate: file.Active, Encoded: file.Active.Append(nil)}
	}
	decryptOnly := func(caller protocol.Caller, keyset string, op protocol.Op, items int) *protocol.Refusal {
		if op != protocol.OpDecrypt && op != protocol.OpOpen {
			return &protocol.Refusal{Code: protocol.CodeDenied, Text: "this cluster only decrypts a recalled epoch; encrypt in the live cluster"}
		}
		return gate(caller, keyset, op, items)
	}
	return &cert.Terms, protocol.NewServer(self, decryptOnly, map[protocol.KeysetID]*protocol.ServedKeyset{cert.Keyset: k}).WithLedger(ledger), nil
}
