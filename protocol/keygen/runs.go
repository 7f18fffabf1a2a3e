package keygen

import (
	"cmp"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/protocol/dkg"
)

// runs has one run for each epoch of an attempt. They advance together, because every
// statement carries a part for each.
type runs []*dkg.Run

func (rs runs) slowest() *dkg.Run {
	return slices.MinFunc(rs, func(a, b *dkg.Run) int { return cmp.Compare(a.Phase(), b.Phase()) })
}

func (rs runs) phase() dkg.Phase { return rs.slowest().Phase() }

// say returns this member's payload of a phase, or nil if it has none yet.
func (rs runs) say(phase dkg.Phase) []byte {
	parts, ready := make([][]byte, len(rs)), 0
	for i, r := range rs {
		if parts[i] = r.Say(phase); parts[i] != nil {
			ready++
		}
	}
	if ready == 0 || ready < len(rs) && phase != dkg.PhaseJustifications {
		return nil
	}
	return joinParts(parts)
}

func (rs runs) add(phase dkg.Phase, from int, payload []byte) error {
	parts, ok := splitParts(payload, len(rs))
	if !ok {
		return &dkg.Fault{Node: from, Reason: "sent a payload without exactly one part per epoch"}
	}
	for i, r := range rs {
		if len(rs) > 1 && phase == dkg.PhaseJustifications && len(parts[i]) == 0 {
			continue // no complaint in this epoch
		}
		if err := r.Add(phase, from, parts[i]); err != nil {
			return err
		}
	}
	return nil
}

// joinParts encodes one part per epoch. A single part has no framing.
func joinParts(parts [][]byte) []byte {
	if len(parts) == 1 {
		return parts[0]
	}
	c := cryptobyte.NewBuilder(nil)
	for _, p := range parts {
		addVar(c, p)
	}
	return c.BytesOrPanic()
}

func splitParts(s cryptobyte.String, count int) (parts [][]byte, ok bool) {
	if count == 1 {
		return [][]byte{s}, true
	}
	parts = make([][]byte, count)
	for i := range parts {
		if parts[i], ok = readVar(&s); !ok {
			return nil, false
		}
	}
	return parts, s.Empty()
}
