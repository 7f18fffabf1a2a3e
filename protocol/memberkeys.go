package protocol

import (
	"encoding/binary"
	"sync/atomic"

	"github.com/tae/tae/sig"
)

const checkedKeySlots = 4096

// checkedKeys are keys that sig.CheckPublicKey has accepted, each in the slot that its first bytes
// select. All certificates of a cluster name the same few nodes, and checking their keys would be
// most of the cost of parsing one.
var checkedKeys [checkedKeySlots]atomic.Pointer[[32]byte]

// checkMemberKey is sig.CheckPublicKey for the key of a node.
func checkMemberKey(key [32]byte) error {
	slot := &checkedKeys[binary.BigEndian.Uint16(key[:])%checkedKeySlots]
	if known := slot.Load(); known != nil && *known == key {
		return nil
	}
	if err := sig.CheckPublicKey(key[:]); err != nil {
		return err
	}
	checked := key // only this copy escapes
	slot.Store(&checked)
	return nil
}
