package compute

import (
	"encoding/binary"
	"io"

	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/compute/he"
	"github.com/tae/tae/internal/compute/wire"
)

// A Table is an encrypted table. It is safe for concurrent use.
type Table struct {
	parts []*tablePart
	ids   []string // of all parts
}

// A tablePart is the rows of a table that one job evaluates.
type tablePart struct {
	head   *wire.Head
	pieces io.ReaderAt
}

// writePart writes the body of a part after prefix.
func writePart(w io.Writer, prefix, ids []byte, pieces [][]byte) error {
	start := binary.BigEndian.AppendUint32(prefix, uint32(len(ids)))
	for _, b := range append([][]byte{start, ids}, pieces...) {
		if _, err := w.Write(b); err != nil {
			return err
		}
	}
	return nil
}

// OpenTable reads the header and row IDs of a table of size bytes. Run authenticates them,
// and reads the columns from r, which must stay open until then.
func OpenTable(r io.ReaderAt, size int64) (*Table, error) {
	heads, at, trailer, err := readHeads(r, size)
	if err != nil {
		return nil, err
	}
	t := new(Table)
	for _, head := range heads {
		if at, err = t.readPart(r, at, head); err != nil {
			return nil, err
		}
	}
	if want := at + trailer; size != want {
		return nil, invalid("the table is truncated or damaged: it has %d bytes instead of %d; copy it again", size, want)
	}
	return t, nil
}

// readHeads also returns the number of bytes before and after the bodies of the parts.
func readHeads(r io.ReaderAt, size int64) (heads []*wire.Head, before, after int64, err error) {
	start := make([]byte, min(max(size, 0), wire.MaxHead))
	if err := readAt(r, start, 0); err != nil {
		return nil, 0, 0, err
	}
	if !wire.InParts(start) {
		head, rest, err := wire.ParseHead(start)
		if err != nil {
			return nil, 0, 0, invalid("%w", err)
		}
		return []*wire.Head{head}, int64(len(start) - len(rest)), 0, nil
	}
	end := make([]byte, min(size, wire.MaxTrailer))
	if err := readAt(r, end, size-int64(len(end))); err != nil {
		return nil, 0, 0, err
	}
	if heads, err = wire.ParseTrailer(start, end); err != nil {
		return nil, 0, 0, invalid("%w", err)
	}
	return heads, int64(len(wire.Preamble(heads[0].Scope))), int64(len(wire.Trailer(heads))), nil
}

// readPart appends the part whose body is at an offset, and returns the offset after it.
func (t *Table) readPart(r io.ReaderAt, at int64, head *wire.Head) (int64, error) {
	var length [4]byte
	if err := readAt(r, length[:], at); err != nil {
		return 0, err
	}
	idsSize, piecesSize := int64(binary.BigEndian.Uint32(length[:])), int64(len(head.Pieces))*he.PieceSize
	if idsSize > he.N*(2+wire.MaxID) {
		return 0, invalid("the table is truncated or damaged; copy it again")
	}
	encoded := make([]byte, idsSize)
	if err := readAt(r, encoded, at+4); err != nil {
		return 0, err
	}
	ids, err := head.ParseIDs(encoded)
	if err != nil {
		return 0, invalid("%w", err)
	}
	if t.ids != nil && ids[0] <= t.ids[len(t.ids)-1] {
		return 0, invalid("the row IDs of the table's parts overlap")
	}
	at += 4 + idsSize
	t.ids, t.parts = append(t.ids, ids...), append(t.parts, &tablePart{head, io.NewSectionReader(r, at, piecesSize)})
	return at + piecesSize, nil
}

func readAt(r io.ReaderAt, b []byte, offset int64) error {
	_, err := io.ReadFull(&ctxio.Unbroken{Src: io.NewSectionReader(r, offset, int64(len(b)))}, b)
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return invalid("the table is truncated")
	}
	return err
}
