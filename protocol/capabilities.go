package protocol

import (
	"encoding/binary"
	"errors"
	"slices"

	"golang.org/x/crypto/cryptobyte"
)

// Capabilities are the versions and operations that a node supports, and its clock. They
// are not signed, like its status. So a client uses them only to decide what to ask the
// node for.
type Capabilities struct {
	Wire       []uint8 // versions of requests, ascending
	Objects    []uint8 // formats of objects, ascending
	Operations []Op    // of clients and members, ascending
	Software   string
	Clock      int64 // when it answered, in milliseconds of the Unix era
	Eras       bool  // it can enter a new era of a keyset
	HeldTags   bool  // it accepts DecryptRound.ShortRequest
	Joint      bool  // it can reshare several live epochs together
	Layered3   bool  // it serves mode layered under TAE3
	Places     bool  // it knows the stores in reports by their places, and keeps only the epochs that they list
}

// Fields of the answer. A reader skips fields that it does not know, so later versions
// can add some. No other answer can be extended.
const (
	fieldWire       = 1
	fieldOperations = 2
	fieldSoftware   = 3
	fieldClock      = 4
	fieldObjects    = 5
	fieldEras       = 6  // optional and empty
	fieldHeldTags   = 7  // optional and empty
	fieldJoint      = 8  // optional and empty
	fieldLayered3   = 9  // optional and empty
	fieldPlaces     = 10 // optional and empty

	maxCapabilityField = 512
)

// Operations returns the operations for clients that a node of this version answers.
func Operations() []Op {
	return []Op{OpEncrypt, OpDecrypt, OpRotate, OpOpen, opKeysets, OpStatus, OpShow, OpReceipt, OpCapabilities, opReport}
}

// features names, for each operation that an earlier version lacked, what does not work
// without it.
var features = map[Op]string{OpReceipt: "receipts", OpCapabilities: "clock and versions in status", opReport: "usage records and scheduled destruction"}

// Lacks names the functions that this program can use and the node does not have. c is
// nil for a node of an earlier version, which does not know the request for capabilities.
func (c *Capabilities) Lacks() (names []string) {
	for _, op := range Operations() {
		if name := features[op]; name != "" && (c == nil || !slices.Contains(c.Operations, op)) {
			names = append(names, name)
		}
	}
	return names
}

// SupportedWire returns the versions of requests that this program speaks, ascending.
func SupportedWire() []uint8 { return []uint8{wireVersion} }

// ObjectFormats returns the format versions of objects that this program reads,
// ascending.
func ObjectFormats() []uint8 { return []uint8{objectVersion, recryptVersion} }

// CommonWire returns the highest version of requests that is in own and that the node
// speaks, or 0. A client asks for the capabilities in version 1, which every node will
// always answer, and for everything else in this version.
func (c *Capabilities) CommonWire(own []uint8) (best uint8) {
	for _, v := range own {
		if slices.Contains(c.Wire, v) {
			best = max(best, v)
		}
	}
	return best
}

// ErrFeature reports a node of an earlier version, which cannot do what was asked.
var ErrFeature = errors.New("the node's version does not support this operation")

// IsUnknownOperation reports whether a node refused a request because it does not know
// the operation. Its code is that of a malformed request, which this program never sends.
func IsUnknownOperation(err error) bool {
	var r *Refusal
	return errors.As(err, &r) && r.Code == CodeMalformed
}

// SpeaksVersion reports whether this program speaks the version of a request.
func SpeaksVersion(req []byte) bool { return len(req) == 0 || req[0] == wireVersion }

// CapabilitiesRequest asks a node for its capabilities.
func CapabilitiesRequest() []byte { return []byte{wireVersion, byte(OpCapabilities)} }

// Append appends the answer that carries the capabilities.
func (c *Capabilities) Append(b []byte) []byte {
	operations := make([]byte, len(c.Operations))
	for i, op := range c.Operations {
		operations[i] = byte(op)
	}
	software := c.Software[:min(len(c.Software), maxCapabilityField)]
	out := cryptobyte.NewBuilder(append(b, wireVersion, byte(CodeOK)))
	for i, value := range [][]byte{c.Wire, operations, []byte(software), binary.BigEndian.AppendUint64(nil, uint64(c.Clock)), c.Objects} {
		out.AddUint8(uint8(i) + 1)
		out.AddUint16LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(value) })
	}
	for i, has := range []bool{c.Eras, c.HeldTags, c.Joint, c.Layered3, c.Places} {
		if has {
			out.AddUint8(fieldEras + uint8(i))
			out.AddUint16(0)
		}
	}
	return out.BytesOrPanic()
}

// ParseCapabilities reads the answer. Fields must be ascending, without duplicates, and
// the first five must be there. Unprintable characters in texts are replaced.
func ParseCapabilities(answer []byte) (*Capabilities, error) {
	b, err := OpenAnswer(answer)
	if err != nil {
		return nil, err
	}
	s := cryptobyte.String(b)
	c, fields, last := new(Capabilities), 0, uint8(0)
	for !s.Empty() {
		var field uint8
		var value cryptobyte.String
		if !s.ReadUint8(&field) || field <= last || !s.ReadUint16LengthPrefixed(&value) || len(value) > maxCapabilityField {
			return nil, ErrAnswer
		}
		if last = field; field <= fieldObjects {
			fields++
		}
		if !c.set(field, value) {
			return nil, ErrAnswer
		}
	}
	if fields < fieldObjects {
		return nil, ErrAnswer
	}
	return c, nil
}

func (c *Capabilities) set(field uint8, value []byte) bool {
	switch field {
	case fieldWire:
		c.Wire = slices.Clone(value)
		return ascending(value)
	case fieldObjects:
		c.Objects = slices.Clone(value)
		return ascending(value)
	case fieldOperations:
		for _, op := range value {
			c.Operations = append(c.Operations, Op(op))
		}
		return ascending(value)
	case fieldEras:
		c.Eras = true
	case fieldHeldTags:
		c.HeldTags = true
	case fieldJoint:
		c.Joint = true
	case fieldLayered3:
		c.Layered3 = true
	case fieldPlaces:
		c.Places = true
	case fieldSoftware:
		c.Software = printable(value)
	case fieldClock:
		if len(value) != 8 || binary.BigEndian.Uint64(value) > 1<<48 {
			return false
		}
		c.Clock = int64(binary.BigEndian.Uint64(value))
	}
	return true
}

func ascending(b []byte) bool {
	for i := 1; i < len(b); i++ {
		if b[i] <= b[i-1] {
			return false
		}
	}
	return len(b) > 0
}
