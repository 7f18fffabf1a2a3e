package wire

import (
	"encoding/binary"
	"errors"

	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/internal/compute/he"
	"github.com/tae/tae/internal/compute/plan"
	"github.com/tae/tae/internal/wireop"
	"github.com/tae/tae/protocol"
)

// The operations.
const (
	OpKey   protocol.Op = wireop.ComputeKey
	OpBegin protocol.Op = wireop.ComputeBegin
	OpPut   protocol.Op = wireop.ComputePut
	OpPart  protocol.Op = wireop.ComputePart
	OpEnd   protocol.Op = wireop.ComputeEnd
)

const requestVersion = 1

// A JobID is a node's random name for a job.
type JobID [16]byte

// A Request is a request of any of the operations. Comments say which use a field.
type Request struct {
	Op protocol.Op

	Scope   Scope   // key, begin
	Attempt uint16  // key, begin
	Dataset []byte  // key, begin
	Formula []byte  // begin
	Heads   []*Head // begin

	Job          JobID  // put, part, end
	Table, Index uint8  // put
	Piece        []byte // put
	Output       uint8  // part
	Key          uint8  // key, part: number of the replicated key
	Full         bool   // key, part: return the value, not its hash
}

// Encode returns the request with version and operation.
func (r Request) Encode() []byte {
	b := []byte{requestVersion, byte(r.Op)}
	if r.Op == OpKey || r.Op == OpBegin {
		b = appendVar16(binary.BigEndian.AppendUint16(r.Scope.append(b), r.Attempt), r.Dataset)
	} else {
		b = append(b, r.Job[:]...)
	}
	var full byte
	if r.Full {
		full = 1
	}
	switch r.Op {
	case OpKey:
		b = append(b, r.Key, full)
	case OpBegin:
		b = append(appendVar16(b, r.Formula), byte(len(r.Heads)))
		for _, h := range r.Heads {
			b = h.Append(b)
		}
	case OpPut:
		b = append(append(b, r.Table, r.Index), r.Piece...)
	case OpPart:
		b = append(b, r.Output, r.Key, full)
	}
	return b
}

// ParseRequest reads what Encode wrote. The result refers to b.
func ParseRequest(b []byte) (*Request, error) {
	r, in := &Request{Op: protocol.RequestOp(b)}, cryptobyte.String(b)
	if !in.Skip(2) || b[0] != requestVersion || !r.read(&in) || !in.Empty() {
		return nil, errors.New("invalid compute request")
	}
	return r, nil
}

func (r *Request) read(in *cryptobyte.String) bool {
	switch r.Op {
	case OpKey:
		return r.readTarget(in) && r.readKey(in)
	case OpBegin:
		return r.readTarget(in) && readVar16(in, &r.Formula, plan.MaxText) && r.readHeads(in)
	case OpPut:
		return in.CopyBytes(r.Job[:]) && in.ReadUint8(&r.Table) && in.ReadUint8(&r.Index) && in.ReadBytes(&r.Piece, he.PieceSize)
	case OpPart:
		return in.CopyBytes(r.Job[:]) && in.ReadUint8(&r.Output) && r.readKey(in)
	}
	return r.Op == OpEnd && in.CopyBytes(r.Job[:])
}

func (r *Request) readTarget(in *cryptobyte.String) bool {
	return r.Scope.read(in) && in.ReadUint16(&r.Attempt) && readVar16(in, &r.Dataset, plan.MaxText)
}

func (r *Request) readKey(in *cryptobyte.String) bool {
	var full uint8
	ok := in.ReadUint8(&r.Key) && in.ReadUint8(&full) && full <= 1
	r.Full = full == 1
	return ok
}

func (r *Request) readHeads(in *cryptobyte.String) bool {
	var count uint8
	if !in.ReadUint8(&count) || count > plan.MaxColumns {
		return false
	}
	for range count {
		h, rest, err := ParseHead(*in)
		if err != nil {
			return false
		}
		r.Heads, *in = append(r.Heads, h), rest
	}
	return true
}
