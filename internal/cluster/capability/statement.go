package capability

import (
	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/protocol"
)

// fieldSeeds is optional and empty: the node sends the seeds of lattice objects.
const fieldSeeds = 11

// A Statement is what a node of this release says about itself.
type Statement protocol.Capabilities

// Append appends the response to a request for capabilities. Its last fields are those that
// protocol.Capabilities lacks, and protocol.ParseCapabilities skips.
func (s *Statement) Append(b []byte) []byte {
	b = (*protocol.Capabilities)(s).Append(b)
	return append(b, fieldSeeds, 0, 0)
}

// hasField reports whether a response that protocol.ParseCapabilities has accepted contains a field.
func hasField(response []byte, wanted uint8) bool {
	fields := cryptobyte.String(response[2:])
	var field uint8
	var value cryptobyte.String
	for fields.ReadUint8(&field) && fields.ReadUint16LengthPrefixed(&value) {
		if field == wanted {
			return true
		}
	}
	return false
}
