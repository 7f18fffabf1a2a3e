// Package format recognizes stored data by its first bytes: objects, volumes, compute tables
// and compressed containers. It links none of the packages that implement them.
package format

import (
	"bytes"
	"encoding/binary"

	"github.com/tae/tae/internal/base/lazyregexp"
	"github.com/tae/tae/protocol"
)

// A Kind is a format of this project.
type Kind int

// The kinds that Identify tells apart.
const (
	Unknown Kind = iota
	Object
	MangledObject // a binary object whose encoding or line endings were converted
	Volume
	Table
)

// HeadSize is how many bytes Identify and the origins of objects and tables need.
const HeadSize = 32

const (
	// TableMagic is at offset 2 of a table file. Version, keyset and epoch follow it.
	TableMagic       = "TAEH"
	tableVersionAt   = 2 + len(TableMagic)
	lastTableVersion = 2
)

var mangledMagic = lazyregexp.New("^.{0,6}T\x00?A\x00?E[\x00\r\n]+\x1a")

// Identify returns the kind of the data that begins with head.
func Identify(head []byte) Kind {
	switch head = head[:min(len(head), HeadSize)]; {
	case hasAt(head, 0, protocol.Magic[:4]):
		return Object
	case hasAt(head, 0, VolumeMagic):
		return Volume
	case hasAt(head, 2, TableMagic) && len(head) > tableVersionAt && head[tableVersionAt] < '\t':
		return Table
	case bytes.IndexByte(head, 0x1a) >= 0 && !bytes.Contains(head, []byte(protocol.Magic)) && mangledMagic().Match(head):
		return MangledObject
	}
	return Unknown
}

func hasAt(b []byte, offset int, magic string) bool {
	return len(b) >= offset+len(magic) && b[offset] == magic[0] && string(b[offset:offset+len(magic)]) == magic
}

// An Origin is the keyset and epoch that some data depends on. Epoch 0 means unknown.
type Origin struct {
	Keyset protocol.KeysetID
	Epoch  uint16
}

// ObjectKeysetAt is the offset of the keyset's ID in a binary object.
const ObjectKeysetAt = len(protocol.Magic) + 6

// ObjectOrigin returns the origin of the binary object that begins with head.
func ObjectOrigin(head []byte) Origin { return originAt(head, ObjectKeysetAt) }

// TableOrigin returns the origin of a Table. It is unknown for a later version.
func TableOrigin(head []byte) Origin {
	if len(head) <= tableVersionAt || head[tableVersionAt] > lastTableVersion {
		return Origin{}
	}
	return originAt(head, tableVersionAt+1)
}

func originAt(b []byte, offset int) Origin {
	epochAt := offset + len(protocol.KeysetID{})
	if len(b) < epochAt+2 {
		return Origin{}
	}
	return Origin{protocol.KeysetID(b[offset:]), binary.BigEndian.Uint16(b[epochAt:])}
}
