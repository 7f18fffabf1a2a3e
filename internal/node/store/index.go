package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol/keygen"
)

// IndexFile lists the keyset files that must exist. Without it a lost file would look
// like a keyset that never existed.
const IndexFile = "index.tae"

// Index has an entry for each attempt that has a file.
type Index map[keygen.ID]IndexEntry

// An IndexEntry is what is known about an attempt without its file.
type IndexEntry struct {
	Name  string
	Since int64 // when the attempt was complete here, or was listed, in Unix seconds

	Closed bool // retired and closed for decryption
}

// LoadIndex reads the index as it is stored.
func LoadIndex(s *Sealer) (Index, error) {
	content, err := s.Read(IndexFile)
	if err != nil {
		return nil, err
	}
	in := cryptobyte.String(content.Expose())
	x := Index{}
	for !in.Empty() {
		var id keygen.ID
		var name cryptobyte.String
		var since uint64
		var flags uint8
		if !in.CopyBytes(id.Keyset[:]) || !in.ReadUint16(&id.Epoch) || !in.ReadUint16(&id.Attempt) || !in.ReadUint64(&since) || !in.ReadUint8(&flags) || flags > 1 || !in.ReadUint8LengthPrefixed(&name) {
			return nil, fmt.Errorf("%s: %w", IndexFile, ErrDamaged)
		}
		x[id] = IndexEntry{Name: string(name), Since: int64(since), Closed: flags == 1}
	}
	return x, nil
}

// Save writes the index durably.
func (x Index) Save(s *Sealer) error {
	// This must be cheap for thousands of entries. They are in no order.
	b := make([]byte, 0, 48*len(x))
	for id, entry := range x {
		b = append(b, id.Keyset[:]...)
		b = binary.BigEndian.AppendUint16(b, id.Epoch)
		b = binary.BigEndian.AppendUint16(b, id.Attempt)
		b = binary.BigEndian.AppendUint64(b, uint64(entry.Since))
		var flags uint8
		if entry.Closed {
			flags = 1
		}
		if len(entry.Name) > math.MaxUint8 {
			return fmt.Errorf("%s: the name of keyset %v is too long", IndexFile, id.Keyset)
		}
		b = append(append(b, flags, uint8(len(entry.Name))), entry.Name...)
	}
	return s.Write(IndexFile, secret.New(b))
}

// ErrIndexLost describes a lost index and its remedy.
var ErrIndexLost = errors.New(IndexFile + " is missing or damaged; the node rebuilds it with all retired epochs closed, and serves once the other members confirm its state; " +
	"`tae-node keyset close NAME --epoch N --undo` reopens an epoch")

// RecoverIndex reads the index and adds the files that it does not list, since a crash
// may have come between the two writes. It writes nothing.
//
// lost reports that the index is missing or damaged although the directory holds keys.
// Nothing else records which epochs were closed, so all are closed then. That includes
// the newest one, because the file of its successor may be lost too. The flag has no
// effect on an active epoch.
func RecoverIndex(s *Sealer, all []KeysetFile, now time.Time) (x Index, lost bool, err error) {
	x, err = LoadIndex(s)
	unusable := errors.Is(err, fs.ErrNotExist) || errors.Is(err, ErrDamaged)
	if unusable {
		x = Index{}
	} else if err != nil { // the file may be intact, so it must not be replaced
		return nil, false, err
	}
	epochOf := func(id keygen.ID) keygen.ID { return keygen.ID{Keyset: id.Keyset, Epoch: id.Epoch} }
	closed := map[keygen.ID]bool{} // IsClosed for all epochs at once
	for id, entry := range x {
		if entry.Closed {
			closed[epochOf(id)] = true
		}
	}
	complete := func(f KeysetFile) bool { return f.Attempt != nil && f.Attempt.Phase() == keygen.Complete }
	began := map[keygen.ID]int64{} // by epoch, since new shares do not make it younger
	for _, f := range all {
		since, known := began[epochOf(f.ID)]
		if entry, listed := x[f.ID]; listed && complete(f) && (!known || entry.Since < since) {
			began[epochOf(f.ID)] = entry.Since
		}
	}
	for _, f := range all {
		entry, listed := x[f.ID]
		if !listed {
			entry = IndexEntry{Since: now.Unix(), Closed: closed[epochOf(f.ID)]}
		}
		if since, known := began[epochOf(f.ID)]; known && complete(f) {
			entry.Since = since
		}
		if unusable && (f.Attempt == nil || complete(f)) {
			entry.Closed, lost = true, true
			closed[epochOf(f.ID)] = true
		}
		if f.Attempt != nil {
			entry.Name = f.Attempt.Terms().Name
		}
		x[f.ID] = entry
	}
	return x, lost, nil
}

// SetClosed changes the flag of one attempt, in memory.
func (x Index) SetClosed(id keygen.ID, closed bool) {
	entry := x[id]
	entry.Closed = closed
	x[id] = entry
}

// IsClosed reports whether the operator has closed the epoch of an attempt. After a
// replacement the epoch has another attempt than when it was closed.
func (x Index) IsClosed(id keygen.ID) bool {
	for other, entry := range x {
		if entry.Closed && other.Keyset == id.Keyset && other.Epoch == id.Epoch {
			return true
		}
	}
	return false
}
