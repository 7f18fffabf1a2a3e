package storereport

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/tae/tae/internal/wireop"
	"github.com/tae/tae/protocol"
)

// OpPeriod asks a node how often it proposes a new epoch of a keyset.
const OpPeriod protocol.Op = wireop.RotationPeriod

// PeriodRequest returns that request.
func PeriodRequest(keyset protocol.KeysetID) []byte {
	return slices.Concat([]byte{wireVersion, byte(OpPeriod)}, keyset[:])
}

// PeriodBody returns the body of its response. 0 means that the node has no schedule.
func PeriodBody(period time.Duration) []byte {
	return binary.BigEndian.AppendUint32(nil, uint32(min(period/time.Second, 1<<31-1)))
}

// ParsePeriod parses a node's whole response. A refusal is a *protocol.Refusal.
func ParsePeriod(response []byte) (time.Duration, error) {
	body, err := protocol.OpenAnswer(response)
	if err != nil {
		return 0, err
	}
	if len(body) != 4 || body[0] > 0x7f {
		return 0, protocol.ErrAnswer
	}
	return time.Duration(binary.BigEndian.Uint32(body)) * time.Second, nil
}
