package scenarios

import (
	"encoding/binary"
	"hash/crc32"
	"slices"

	"github.com/tae/tae/protocol"
)

// CountEntrySize is the length of an entry in a ledger and in a report of counts (docs/spec.md section 11.7).
const CountEntrySize = 89

// FalseCount returns an entry by which a client has decrypted an object as often as the whole budget allows.
func FalseCount(keyset protocol.KeysetID, first protocol.Identity, client protocol.ClientKey) []byte {
	const kindAtLeast = 3
	entry := slices.Concat([]byte{kindAtLeast}, keyset[:], first[:], client[:])
	entry = binary.BigEndian.AppendUint32(entry, protocol.DecryptionBudget)
	return binary.BigEndian.AppendUint32(entry, crc32.Checksum(entry, crc32.MakeTable(crc32.Castagnoli)))
}

// SubjectOfCount returns the object and the client of such an entry.
func SubjectOfCount(entry []byte) (protocol.KeysetID, protocol.Identity, protocol.ClientKey) {
	return protocol.KeysetID(entry[1:]), protocol.Identity(entry[17:]), protocol.ClientKey(entry[49:])
}
