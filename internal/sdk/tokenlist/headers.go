package tokenlist

import (
	"bytes"
	"encoding/binary"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/tae/tae/internal/cluster/format"
	"github.com/tae/tae/protocol"
)

// A Store describes where an item was found. The fields are those of rotation.Store.
type Store struct {
	Dependent       string
	Mixed, ReadOnly bool
}

// An Item is one finding of the storage party. It has either a Header or a Problem.
type Item struct {
	Store  Store
	Name   string // only to report it
	Part   uint32 // as in client.Rotated
	Origin format.Origin
	// Header is that of an object that can be rotated.
	Header  *protocol.Header
	Problem Problem
}

// A Problem says why an item can get no token.
type Problem struct {
	Reason string
	// IfOld is set for a sound object, which has no problem as long as its epoch is active.
	IfOld bool
	// Skipped is set for a client.SkipError, whose fields follow. Otherwise the item has failed.
	Skipped, AtRisk, Expected bool
}

// A Note names something that a header list does not cover.
type Note struct {
	Text   string
	Chosen bool // by the user, who is to be warned; otherwise no list can cover it
	// Column is set for an encrypted column that the listed database is known to have. Keyset is
	// then that of the column, or zero if it is not known.
	Column bool
	Keyset protocol.KeysetID
}

// The owner counts items by origin and by phrase, and keeps the notes. These limits bound its memory.
const (
	maxOrigins = 1 << 16
	maxPhrases = 1000
	maxNotes   = 10_000
)

// A variety enforces those limits.
type variety struct {
	origins map[format.Origin]bool
	phrases map[string]bool
	notes   int
}

func newVariety() variety {
	return variety{origins: map[format.Origin]bool{}, phrases: map[string]bool{}}
}

func (v *variety) addItem(item *Item) error {
	v.origins[item.Origin] = true
	if len(v.origins) > maxOrigins {
		return headerList.errorf("has more than %d pairs of keyset and epoch; divide the location", maxOrigins)
	}
	if item.Problem.Skipped {
		if err := v.addPhrase(item.Problem.Reason); err != nil {
			return err
		}
	}
	return v.addPhrase(item.Store.Dependent)
}

func (v *variety) addPhrase(phrase string) error {
	v.phrases[phrase] = true
	if len(v.phrases) > maxPhrases {
		return headerList.errorf("has more than %d different reasons for skipped items; divide the location", maxPhrases)
	}
	return nil
}

func (v *variety) addNote() error {
	v.notes++
	if v.notes > maxNotes {
		return headerList.errorf("names more than %d places that it does not cover; divide the location", maxNotes)
	}
	return nil
}

// IsHeaderList reports whether data that begins with head is a header list. The length of the
// first record is part of the test, so that no text passes it.
func IsHeaderList(head []byte) bool {
	return bytes.HasPrefix(head, append(headerList.preamble(), byte(recordStart), 0, 0, 0, 8))
}

// A HeaderWriter writes a header list. Finish must end it.
type HeaderWriter struct {
	recordWriter
	variety variety
	store   Store
	prefix  string
	free    map[string]uint64 // see AddFree
	buf     []byte
}

// NewHeaderWriter starts a list. began must not be later than the first look at the location.
func NewHeaderWriter(dst io.Writer, began time.Time) *HeaderWriter {
	start := binary.BigEndian.AppendUint64(nil, uint64(began.UnixNano()))
	records := newRecordWriter(dst, headerList, start)
	return &HeaderWriter{recordWriter: records, variety: newVariety(), store: Store{Mixed: true}, free: map[string]uint64{}}
}

// Enter sets the store of the next items, and a prefix for their names.
func (w *HeaderWriter) Enter(store Store, prefix string) {
	w.store = store
	w.prefix = prefix
}

// Add writes an item of the store that was entered last.
func (w *HeaderWriter) Add(item Item) {
	item.Store = w.store
	w.fail(w.variety.addItem(&item))
	b := append(w.buf[:0], packFlags(item.Store.Mixed, item.Store.ReadOnly))
	b = appendText(b, item.Store.Dependent)
	b = appendText(b, w.prefix+item.Name)
	b = binary.BigEndian.AppendUint32(b, item.Part)
	if item.Header != nil {
		w.buf = item.Header.Append(b)
		w.write(recordObject, w.buf)
		return
	}
	p := &item.Problem
	b = append(b, item.Origin.Keyset[:]...)
	b = binary.BigEndian.AppendUint16(b, item.Origin.Epoch)
	b = append(b, packFlags(p.IfOld, p.Skipped, p.AtRisk, p.Expected))
	w.buf = appendText(b, p.Reason)
	w.write(recordProblem, w.buf)
}

// AddFree is Add for a skipped item that holds no object. Where that is normal, it only counts the
// item: most cells of a database are such, and their names are no concern of the owner.
func (w *HeaderWriter) AddFree(item Item) {
	normal := w.store.Mixed || item.Problem.Expected
	if !normal || w.store.Dependent != "" {
		w.Add(item)
		return
	}
	w.fail(w.variety.addPhrase(item.Problem.Reason))
	w.free[item.Problem.Reason]++
}

// Finish ends the list, given the error of the work that has filled it. Only a list without any
// error gets its final record. It returns the first error.
func (w *HeaderWriter) Finish(err error) error {
	for _, reason := range slices.Sorted(maps.Keys(w.free)) {
		w.write(recordFree, appendText(binary.BigEndian.AppendUint64(nil, w.free[reason]), reason))
	}
	return w.recordWriter.Finish(err)
}

// AddNote writes a note.
func (w *HeaderWriter) AddNote(n Note) {
	w.fail(w.variety.addNote())
	b := appendText([]byte{packFlags(n.Chosen, n.Column)}, n.Text)
	if n.Column {
		b = append(b, n.Keyset[:]...)
	}
	w.write(recordNote, b)
}
