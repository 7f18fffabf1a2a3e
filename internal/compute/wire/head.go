// Package wire encodes the tables and requests of docs/spec/compute.md, and decides which
// tables may enter one computation.
package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/internal/cluster/format"
	"github.com/tae/tae/internal/compute/he"
	"github.com/tae/tae/internal/compute/plan"
	"github.com/tae/tae/internal/crypto/labelhash"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/sig"
)

const (
	// Magic is at offset 2 of a table file.
	Magic        = format.TableMagic
	tableVersion = 1

	MaxBatch = 64  // bytes in the name of a batch
	MaxID    = 256 // bytes in a row ID

	// LabelTable is the label of a table's digest and of its signature.
	LabelTable = "tae/v1/compute/table"
	labelID    = "tae/v1/compute/id"
	labelRows  = "tae/v1/compute/rows"
	labelPiece = "tae/v1/compute/piece"
	labelPart  = "tae/v1/compute/part"
)

// PieceHash returns the hash by which a head commits to a piece.
func PieceHash(piece []byte) [32]byte { return labelhash.New(labelPiece).Fixed(piece).Sum() }

// PartHash returns the hash by which a node vouches for a part of a key or result.
func PartHash(part []byte) [32]byte { return labelhash.New(labelPart).Var(part).Sum() }

// RowsHash returns the hash of encoded row IDs.
func RowsHash(ids []byte) [32]byte { return labelhash.New(labelRows).Var(ids).Sum() }

// A Scope selects a dataset's key. It omits the attempt, which changes when a member is
// replaced.
type Scope struct {
	Keyset protocol.KeysetID
	Epoch  uint16
	Batch  string
}

// KeyID returns the ID of the dataset's key in this scope.
func (s Scope) KeyID(dataset [32]byte) he.KeyID {
	return labelhash.New(labelID).Var(s.append(nil)).Fixed(dataset[:]).Sum()
}

func (s Scope) append(b []byte) []byte {
	return appendVar16(binary.BigEndian.AppendUint16(append(b, s.Keyset[:]...), s.Epoch), []byte(s.Batch))
}

func (s *Scope) read(in *cryptobyte.String) bool {
	var batch []byte
	ok := in.CopyBytes(s.Keyset[:]) && in.ReadUint16(&s.Epoch) && s.Epoch > 0 && readVar16(in, &batch, MaxBatch)
	s.Batch = string(batch)
	return ok
}

func appendVar16(b, field []byte) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(field))), field...)
}

// readVar16 reads a field of 1 to limit bytes.
func readVar16(in *cryptobyte.String, field *[]byte, limit int) bool {
	return in.ReadUint16LengthPrefixed((*cryptobyte.String)(field)) && len(*field) > 0 && len(*field) <= limit
}

// A Head is what a source signs of a table, or of one part of it.
type Head struct {
	Scope
	Dataset   [32]byte
	Table     uint8 // index in the dataset
	Rows      uint16
	RowsHash  [32]byte
	Pieces    [][32]byte // hashes
	Signature [sig.Size]byte

	Parts    [][32]byte // digests of all parts, or nil if the table has only one
	Position uint8      // index in Parts
}

func (h *Head) unsigned(version byte) []byte {
	b := h.Scope.append(append([]byte(Magic), version))
	b = append(append(b, h.Dataset[:]...), h.Table)
	b = append(binary.BigEndian.AppendUint16(b, h.Rows), h.RowsHash[:]...)
	if version == partsVersion {
		b = appendHashes(append(b, h.Position, byte(len(h.Parts))), h.Parts)
	}
	return appendHashes(b, h.Pieces)
}

func appendHashes(b []byte, hashes [][32]byte) []byte {
	for _, hash := range hashes {
		b = append(b, hash[:]...)
	}
	return b
}

func (h *Head) partDigest() [32]byte {
	return labelhash.New(LabelTable).Var(h.unsigned(tableVersion)).Sum()
}

// Digest identifies the whole table with all its contents.
func (h *Head) Digest() [32]byte {
	if h.Parts == nil {
		return h.partDigest()
	}
	return labelhash.New(labelParts).Var(appendHashes(nil, h.Parts)).Sum()
}

// Append appends the signed head, preceded by its length.
func (h *Head) Append(b []byte) []byte {
	version := byte(tableVersion)
	if h.Parts != nil {
		version = partsVersion
	}
	return appendVar16(b, append(h.unsigned(version), h.Signature[:]...))
}

// MaxHead bounds the length of an encoded head in bytes, without its Parts.
const MaxHead = 4096

// IsTable reports whether b begins like a table of any version.
func IsTable(b []byte) bool { return len(b) > 2 && bytes.HasPrefix(b[2:], []byte(Magic)) }

var errHead = errors.New("the table's header is truncated or damaged")

// ParseHead reads what Append wrote, without verifying the signature.
func ParseHead(b []byte) (h *Head, rest []byte, err error) {
	if !IsTable(b) {
		return nil, nil, errors.New("not an encrypted table; `tae-client compute encrypt` creates one")
	}
	if at := 2 + len(Magic); len(b) > at && b[at] != tableVersion && b[at] != partsVersion {
		return nil, nil, fmt.Errorf("%w: table format %d; upgrade this program", protocol.ErrObjectVersion, b[at])
	}
	h = new(Head)
	outer, in := cryptobyte.String(b), cryptobyte.String(nil)
	if !outer.ReadUint16LengthPrefixed(&in) || !in.Skip(len(Magic)+1) || !h.Scope.read(&in) || !in.CopyBytes(h.Dataset[:]) ||
		!in.ReadUint8(&h.Table) || !in.ReadUint16(&h.Rows) || !in.CopyBytes(h.RowsHash[:]) || InParts(b) && !h.readParts(&in) {
		return nil, nil, errHead
	}
	for ; len(in) > sig.Size; in = in[labelhash.Size:] {
		h.Pieces = append(h.Pieces, [32]byte(in))
	}
	if n := len(h.Pieces); !in.CopyBytes(h.Signature[:]) || n == 0 || n%he.Pieces != 0 || n > plan.MaxColumns*he.Pieces || h.Rows == 0 || h.Rows > he.N {
		return nil, nil, errHead
	}
	return h, outer, nil
}

// CheckID reports why a text cannot be a row ID, or nil.
func CheckID(id string) error {
	switch {
	case id == "" || len(id) > MaxID:
		return fmt.Errorf("a row ID must have 1 to %d bytes", MaxID)
	case !utf8.ValidString(id):
		return errors.New("the row ID is not UTF-8")
	case strings.ContainsFunc(id, unicode.IsControl):
		return errors.New("the row ID contains a line break or control character")
	}
	return nil
}

// EncodeIDs encodes valid, ascending row IDs.
func EncodeIDs(ids []string) (b []byte) {
	for _, id := range ids {
		b = appendVar16(b, []byte(id))
	}
	return b
}

// ParseIDs decodes row IDs and checks them against the head.
func (h *Head) ParseIDs(b []byte) ([]string, error) {
	damaged := errors.New("the table's row IDs are damaged")
	in, ids := cryptobyte.String(b), make([]string, h.Rows)
	for i := range ids {
		var id []byte
		ok := readVar16(&in, &id, MaxID)
		if ids[i] = string(id); !ok || CheckID(ids[i]) != nil || i > 0 && ids[i] <= ids[i-1] {
			return nil, damaged
		}
	}
	if !in.Empty() || RowsHash(b) != h.RowsHash {
		return nil, damaged
	}
	return ids, nil
}
