// Package headers is the rotation source for a storage party's header list. It can only be
// checked, and its verdict rests on that party's word.
package headers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/tae/tae/internal/rotation"
	"github.com/tae/tae/internal/rotation/s3"
	"github.com/tae/tae/internal/sdk/tokenlist"
	"github.com/tae/tae/protocol"
)

const (
	// maxSkew is how far the storage party's clock may be ahead.
	maxSkew = 5 * time.Minute
	// maxAge keeps a report well within the age that nodes accept.
	maxAge = 365 * 24 * time.Hour
	// staleAge is the age that gets a warning. A daily list stays below it.
	staleAge = 48 * time.Hour
)

// A Target is an open header list. Unlike other targets, it can be walked only once.
type Target struct {
	name  string
	file  io.Closer
	list  *tokenlist.HeaderReader
	began time.Time
}

// Open opens the list in a file.
func Open(path string) (*Target, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	return Read(f)
}

// Read opens the list in f, which the target closes.
func Read(f *os.File) (*Target, error) {
	t := &Target{name: f.Name(), file: f}
	if err := t.begin(f); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", t.name, err), f.Close())
	}
	return t, nil
}

// begin dates the list. Too late a date could hasten a destruction, and the storage party's clock
// may be ahead, so the date is never after the list's arrival.
func (t *Target) begin(f *os.File) (err error) {
	if t.list, err = tokenlist.NewHeaderReader(f); err != nil {
		return err
	}
	now, stated := time.Now(), t.list.Began
	if stated.After(now.Add(maxSkew)) || stated.Before(now.Add(-maxAge)) {
		return fmt.Errorf("%w: the header list is dated %s, which is in the future or over a year ago; compare the clocks, and make a new one",
			tokenlist.ErrList, stated.UTC().Format(time.RFC3339))
	}
	arrived := now
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() && info.ModTime().Before(now) {
		arrived = info.ModTime()
	}
	t.began = stated
	if arrived.Before(stated) {
		t.began = arrived
	}
	return nil
}

// Began returns when the storage party began its check.
func (t *Target) Began() time.Time { return t.began }

// OmittedColumns returns, after Walk, the notes of the encrypted columns that the list leaves out
// and that may belong to the keyset with this ID, or to any for "".
func (t *Target) OmittedColumns(keysetID string) (notes []string) {
	for _, n := range t.list.Notes {
		if n.Column && (keysetID == "" || n.Keyset == protocol.KeysetID{} || n.Keyset.String() == keysetID) {
			notes = append(notes, n.Text)
		}
	}
	return notes
}

func (t *Target) String() string { return "header list " + t.name }

// Close implements rotation.Target.
func (t *Target) Close() error { return t.file.Close() }

var errCheckOnly = errors.New("a header list can only be checked; rotate its objects with `tae-client token`")

// Divide implements rotation.Target.
func (t *Target) Divide(context.Context, *rotation.Pass, int, func(rotation.Range) error) error {
	return errCheckOnly
}

// Walk implements rotation.Target.
func (t *Target) Walk(ctx context.Context, p *rotation.Pass) error {
	if !p.Checking() {
		return errCheckOnly
	}
	began := t.began.UTC().Format(time.RFC3339)
	p.NeverCovered("what the storage party left out, or wrote after " + began)
	if time.Since(t.began) > staleAge {
		p.Warn(fmt.Errorf("%s: the header list is from %s, and shows nothing that was written since; make a new one", t.name, began))
	}
	for t.list.Item() != nil {
		if err := p.Rotate(ctx, t.nextStore()); err != nil {
			return err
		}
	}
	for reason, count := range t.list.Free {
		p.SkipFree(reason, count)
	}
	for _, note := range t.list.Notes {
		if note.Chosen {
			p.NotCovered(note.Text)
		} else {
			p.NeverCovered(note.Text)
		}
	}
	if err := t.list.Err(); err != nil {
		return fmt.Errorf("%s: %w", t.name, err)
	}
	return nil
}

func (t *Target) nextStore() rotation.Store {
	listed := t.list.Item().Store
	store := rotation.Store{Items: t.list, Dependent: listed.Dependent, Mixed: listed.Mixed}
	if listed.ReadOnly {
		store = s3.OldVersions(t.list)
	}
	store.CostlyList = true // a list can be read only once
	return store
}
