package backup

import (
	"encoding/binary"

	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol/keygen"
)

// EntryHead returns the part of an entry that precedes the state of its attempt.
func EntryHead(state secret.Bytes, e store.IndexEntry) []byte {
	var flags uint8
	if e.Closed {
		flags = 1
	}
	head := binary.BigEndian.AppendUint64([]byte{flags}, uint64(e.Since))
	return binary.BigEndian.AppendUint32(head, uint32(state.Len()))
}

// ReadEntry reads and verifies one entry of the node with the public key own.
func ReadEntry(s *cryptobyte.String, own [32]byte) (*keygen.Attempt, store.IndexEntry, error) {
	e, err := readBackupEntry(s, own)
	if err != nil {
		return nil, store.IndexEntry{}, err
	}
	return e.attempt, e.entry, nil
}
