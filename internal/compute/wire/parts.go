package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/internal/compute/plan"
	"github.com/tae/tae/internal/crypto/labelhash"
	"github.com/tae/tae/sig"
)

const (
	partsVersion = 2
	labelParts   = "tae/v1/compute/table-parts"

	// MaxTrailer bounds the length of a trailer in bytes.
	MaxTrailer = plan.MaxParts * (MaxHead + plan.MaxParts*labelhash.Size)
)

// InParts reports whether b begins like a table in parts, or like the head of a part.
func InParts(b []byte) bool {
	const at = 2 + len(Magic)
	return IsTable(b) && len(b) > at && b[at] == partsVersion
}

func (h *Head) readParts(in *cryptobyte.String) bool {
	var count uint8
	ok := in.ReadUint8(&h.Position) && in.ReadUint8(&count) && count >= 2 && count <= plan.MaxParts && h.Position < count
	h.Parts = make([][32]byte, count)
	for i := range h.Parts {
		ok = ok && in.CopyBytes(h.Parts[i][:])
	}
	return ok
}

// SignTable binds the heads of all parts of a table to their positions, and signs them.
func SignTable(heads []*Head, sign func(label string, digest [32]byte) [sig.Size]byte) {
	if len(heads) > 1 {
		digests := make([][32]byte, len(heads))
		for i, h := range heads {
			digests[i], h.Parts, h.Position = h.partDigest(), digests, uint8(i)
		}
	}
	signature := sign(LabelTable, heads[0].Digest())
	for _, h := range heads {
		h.Signature = signature
	}
}

// Preamble returns the start of a table in parts. Keyset and epoch are where a head has them.
func Preamble(s Scope) []byte { return appendVar16(nil, s.append(append([]byte(Magic), partsVersion))) }

// Trailer returns the end of a table in parts. The heads come last because each commits to
// all parts, which a source cannot hold in memory.
func Trailer(heads []*Head) (b []byte) {
	for _, h := range heads {
		b = h.Append(b)
	}
	return binary.BigEndian.AppendUint32(b, uint32(len(b)))
}

var errTrailer = errors.New("the table is truncated or damaged; copy it again")

// ParseTrailer returns the heads of a table in parts, given up to MaxHead bytes of its start
// and MaxTrailer of its end. It checks that they are complete and in order; Admit
// authenticates each.
func ParseTrailer(start, end []byte) (heads []*Head, err error) {
	at := len(end) - 4
	if at < 0 || int64(binary.BigEndian.Uint32(end[at:])) > int64(at) {
		return nil, errTrailer
	}
	for rest := end[at-int(binary.BigEndian.Uint32(end[at:])) : at]; len(rest) > 0 || heads == nil; {
		var h *Head
		if h, rest, err = ParseHead(rest); err != nil || h.Parts == nil || !bytes.HasPrefix(start, Preamble(h.Scope)) {
			return nil, errTrailer
		}
		heads = append(heads, h)
	}
	if want := len(heads[0].Parts); len(heads) != want {
		return nil, fmt.Errorf("the table has %d parts instead of %d; copy it again", len(heads), want)
	}
	for i, h := range heads {
		if int(h.Position) != i || !slices.Equal(h.Parts, heads[0].Parts) {
			return nil, fmt.Errorf("part %d is out of place or belongs to another table; copy the table again", i+1)
		}
	}
	return heads, nil
}
