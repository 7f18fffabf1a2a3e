package tokenlist

import (
	"context"
	"errors"
	"io"
	"math"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/internal/cluster/format"
	"github.com/tae/tae/protocol"
)

// A HeaderReader reads a header list, which it does not trust. It is also a client.Store that
// lists the next items, as far as they have one Store:
//
//	for r.Item() != nil {
//		// rotate r
//	}
//	return r.Err()
type HeaderReader struct {
	// Began is when the list began, by the storage party's clock.
	Began time.Time
	// Notes are those that were read so far.
	Notes []Note
	// Free counts, by reason, the items without objects that the list does not name.
	Free map[string]int

	records *recordReader
	variety variety
	item    *Item
	err     error
}

// NewHeaderReader reads a list up to its first item.
func NewHeaderReader(src io.Reader) (*HeaderReader, error) {
	records, start, err := newRecordReader(src, headerList)
	if err != nil {
		return nil, err
	}
	in := cryptobyte.String(start)
	var began uint64
	if !in.ReadUint64(&began) || !in.Empty() {
		return nil, records.malformed()
	}
	r := &HeaderReader{Began: time.Unix(0, int64(began)), Free: map[string]int{}, records: records, variety: newVariety()}
	r.advance()
	return r, nil
}

// Item returns the present item, or nil at the end of the list or after an error.
func (r *HeaderReader) Item() *Item { return r.item }

// Err returns nil only once the whole list has been read, including its final record.
func (r *HeaderReader) Err() error {
	switch r.err {
	case io.EOF:
		return nil
	case nil:
		return headerList.errorf("was not read to its end")
	}
	return r.err
}

// List implements client.Store. Within yield, Item returns the item of that name. A fault of
// the list is left to Err, so that the items before it are processed.
func (r *HeaderReader) List(ctx context.Context, _ string, yield func(name string) bool) error {
	first := r.item
	for r.item != nil && r.item.Store == first.Store && ctx.Err() == nil && yield(r.item.Name) {
		r.advance()
	}
	return ctx.Err()
}

// Open implements client.Store. It opens nothing, since the names come from another party.
func (r *HeaderReader) Open(context.Context, string) (io.ReadCloser, string, error) {
	return nil, "", errors.ErrUnsupported
}

// Replace implements client.Store.
func (r *HeaderReader) Replace(context.Context, string, string, func(io.Writer) error) error {
	return errors.ErrUnsupported
}

func (r *HeaderReader) advance() {
	r.item = nil
	for r.item == nil && r.err == nil {
		r.item, r.err = r.readRecord()
	}
}

// readRecord returns no item for a note or a count.
func (r *HeaderReader) readRecord() (*Item, error) {
	t, payload, err := r.records.next()
	if err != nil {
		return nil, err
	}
	switch t {
	case recordNote:
		return nil, r.readNote(payload)
	case recordFree:
		return nil, r.readFree(payload)
	}
	in := cryptobyte.String(payload)
	item := new(Item)
	placed := readFlags(&in, &item.Store.Mixed, &item.Store.ReadOnly) &&
		readText(&in, &item.Store.Dependent) &&
		readText(&in, &item.Name) &&
		in.ReadUint32(&item.Part)
	switch {
	case placed && t == recordObject:
		err = r.readHeader(in, item)
	case placed && t == recordProblem:
		err = r.readProblem(in, item)
	default:
		err = r.records.malformed()
	}
	if err != nil {
		return nil, err
	}
	if err := r.variety.addItem(item); err != nil {
		return nil, err
	}
	return item, nil
}

func (r *HeaderReader) readHeader(in []byte, item *Item) error {
	h, rest, err := protocol.ParseHeader(in)
	if errors.Is(err, protocol.ErrObjectVersion) { // of a later release; the other objects can still be rotated
		item.Problem.Reason = err.Error()
		return nil
	}
	if err != nil || len(rest) > 0 {
		return r.records.malformed()
	}
	item.Header = h
	item.Origin = format.Origin{Keyset: h.Keyset, Epoch: h.Epoch}
	return nil
}

func (r *HeaderReader) readProblem(in cryptobyte.String, item *Item) error {
	p := &item.Problem
	valid := in.CopyBytes(item.Origin.Keyset[:]) &&
		in.ReadUint16(&item.Origin.Epoch) &&
		readFlags(&in, &p.IfOld, &p.Skipped, &p.AtRisk, &p.Expected) &&
		readText(&in, &p.Reason) &&
		in.Empty()
	if !valid || p.IfOld && item.Origin.Epoch == 0 {
		return r.records.malformed()
	}
	return nil
}

func (r *HeaderReader) readNote(in cryptobyte.String) error {
	var n Note
	valid := readFlags(&in, &n.Chosen, &n.Column) &&
		readText(&in, &n.Text) &&
		(!n.Column || in.CopyBytes(n.Keyset[:])) &&
		in.Empty()
	if !valid {
		return r.records.malformed()
	}
	if err := r.variety.addNote(); err != nil {
		return err
	}
	r.Notes = append(r.Notes, n)
	return nil
}

func (r *HeaderReader) readFree(in cryptobyte.String) error {
	var count uint64
	var reason string
	if !in.ReadUint64(&count) || !readText(&in, &reason) || !in.Empty() || count > math.MaxInt64 {
		return r.records.malformed()
	}
	if err := r.variety.addPhrase(reason); err != nil {
		return err
	}
	r.Free[reason] = int(min(count, math.MaxInt))
	return nil
}
