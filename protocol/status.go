package protocol

import (
	"slices"
	"strings"

	"golang.org/x/crypto/cryptobyte"
)

// A NodeStatus is what a node reports about itself to every client. It is not signed, and
// nothing may be decided by it.
type NodeStatus struct {
	Node        string // its name
	Software    string // program version
	ClusterHash [32]byte
	Keysets     []KeysetStatus
}

// A KeysetStatus is the state of a keyset at a node.
type KeysetStatus struct {
	ID      KeysetID
	Name    string
	Suite   Suite
	N, T    uint8
	Epoch   uint16
	Attempt uint16
	// State is text for people: "active", or what the node waits for, or why it does not
	// serve the keyset. Programs read it with IsActive only.
	State string
}

// IsActive reports whether the State of a KeysetStatus is that of a served, active epoch.
// More text may follow the word.
func IsActive(state string) bool {
	word, _, _ := strings.Cut(state, ";")
	return word == EpochActive.String()
}

// StatusRequest returns the request for a node's status.
func StatusRequest() []byte { return []byte{wireVersion, byte(OpStatus)} }

const maxStatusText = 512

// The sizes of an encoded KeysetStatus in bytes: with empty texts, and with usual ones.
const (
	minStatusRow   = len(KeysetID{}) + 11
	usualStatusRow = minStatusRow + 32
)

// Append appends the encoding of the status as an answer. The format holds at most 65,535 Keysets.
func (n *NodeStatus) Append(b []byte) []byte {
	b = slices.Grow(b, len(n.Keysets)*usualStatusRow)
	c := cryptobyte.NewBuilder(append(b, wireVersion, byte(CodeOK)))
	text := func(s string) {
		s = s[:min(len(s), maxStatusText)]
		c.AddUint16(uint16(len(s))) // AddUint16LengthPrefixed would allocate for each text
		c.AddBytes([]byte(s))
	}
	text(n.Node)
	text(n.Software)
	c.AddBytes(n.ClusterHash[:])
	c.AddUint16(uint16(len(n.Keysets)))
	for _, k := range n.Keysets {
		c.AddBytes(k.ID[:])
		text(k.Name)
		c.AddUint8(uint8(k.Suite))
		c.AddUint8(k.N)
		c.AddUint8(k.T)
		c.AddUint16(k.Epoch)
		c.AddUint16(k.Attempt)
		text(k.State)
	}
	return c.BytesOrPanic()
}

// ParseStatus parses the answer to StatusRequest. It replaces unprintable characters in
// texts.
func ParseStatus(answer []byte) (*NodeStatus, error) {
	b, err := OpenAnswer(answer)
	if err != nil {
		return nil, err
	}
	s := cryptobyte.String(b)
	n := new(NodeStatus)
	text := func(out *string) bool {
		var t cryptobyte.String
		ok := s.ReadUint16LengthPrefixed(&t) && len(t) <= maxStatusText
		if *out != string(t) {
			*out = printable(t)
		}
		return ok
	}
	var count uint16
	if !text(&n.Node) || !text(&n.Software) || !s.CopyBytes(n.ClusterHash[:]) || !s.ReadUint16(&count) {
		return nil, ErrAnswer
	}
	n.Keysets = slices.Grow(n.Keysets, min(int(count), len(s)/minStatusRow))
	var k KeysetStatus // a row shares the texts that it repeats from the one before
	for range count {
		var suite uint8
		if !s.CopyBytes(k.ID[:]) || !text(&k.Name) || !s.ReadUint8(&suite) || !s.ReadUint8(&k.N) || !s.ReadUint8(&k.T) ||
			!s.ReadUint16(&k.Epoch) || !s.ReadUint16(&k.Attempt) || !text(&k.State) {
			return nil, ErrAnswer
		}
		k.Suite = Suite(suite)
		n.Keysets = append(n.Keysets, k)
	}
	if !s.Empty() {
		return nil, ErrAnswer
	}
	return n, nil
}
