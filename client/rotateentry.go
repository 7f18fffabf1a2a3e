package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"

	"github.com/tae/tae/internal/cluster/format"
	"github.com/tae/tae/internal/sdk/armor"
	"github.com/tae/tae/internal/sdk/storemeta"
	"github.com/tae/tae/internal/sdk/tokenlist"
	"github.com/tae/tae/protocol"
)

// An entry is what a store holds under one name, during a rotation.
type entry struct {
	Entry
	loaded   bool // Data or Err is set
	objects  []moving
	writeErr error
	finder   finder

	listedBytes int // the size of the item, if it comes from a header list
}

// moving is one object under way. It is pending while its result has no state.
type moving struct {
	result Rotated
	origin format.Origin
	header *protocol.Header // nil if it cannot be read
	text   *armor.Object    // nil if the entry is this one binary object
	field  *storemeta.Field // the metadata that holds it; nil for the content
	token  *protocol.Token
	extent *extent // set if the object may be only a first part
	noBody bool    // it is too short to be more than a header
	sound  bool    // in a header list: its result has an error only for the case that it is old
}

// intact reports whether the object is sound as far as can be told without a key. Its result may
// still have an error that says why it cannot be rotated.
func (m *moving) intact() bool {
	err := m.result.Err
	return err == nil || err == errTable || err == errVolume || errors.Is(err, armor.ErrEmbedded)
}

func (m *moving) fail(err error) { m.result.State, m.result.Err = RotateFailed, err }

// pending yields the objects that are still to be rotated.
func (e *entry) pending(yield func(*moving) bool) {
	for i := range e.objects {
		if m := &e.objects[i]; m.result.State == "" && !yield(m) {
			return
		}
	}
}

func pendingOf(entries []*entry) iter.Seq[*moving] {
	return func(yield func(*moving) bool) {
		for _, e := range entries {
			for m := range e.pending {
				if !yield(m) {
					return
				}
			}
		}
	}
}

func (e *entry) hasPending() bool {
	for range e.pending {
		return true
	}
	return false
}

// settle gives the pending objects a state, or fails them if err is not nil.
func (e *entry) settle(state RotateState, err error) {
	if e.writeErr = err; err != nil {
		state = RotateFailed
	}
	for m := range e.pending {
		m.result.State, m.result.Err = state, err
	}
}

// reopen makes the objects pending again whose write has failed.
func (e *entry) reopen() {
	for i := range e.objects {
		if m := &e.objects[i]; m.result.State == RotateFailed && errors.Is(m.result.Err, e.writeErr) {
			m.result.State, m.result.Err = "", nil
		}
	}
	e.writeErr = nil
}

// size estimates the memory of an entry beyond that of one header, in bytes.
func (e *entry) size() int {
	const perObject = 1 << 10
	size := len(e.Data) + e.listedBytes
	for i := 1; i < len(e.objects); i++ {
		if size += perObject; e.objects[i].text != nil {
			size += len(e.objects[i].text.Head)
		}
	}
	return size
}

// load reads the whole entry, as BatchStore.Scan would.
func (e *entry) load(ctx context.Context, store Store) {
	var src io.ReadCloser
	e.loaded = true
	if src, e.Version, e.Err = store.Open(ctx, e.Name); e.Err == nil {
		defer src.Close()
		e.Data, e.Err = io.ReadAll(src)
	}
}

// read finds the entry's objects. There is at least one unless it returns an error.
func (e *entry) read(ctx context.Context, store Store) (err error) {
	if e.loaded {
		if err = e.Err; err == nil {
			e.objects, err = e.finder.findObjects(ctx, bytes.NewReader(e.Data))
		}
		return err
	}
	var src io.ReadCloser
	if src, e.Version, err = store.Open(ctx, e.Name); err != nil {
		return err
	}
	defer src.Close()
	if _, binaryOnly := store.(*rowStore); binaryOnly {
		e.objects, err = e.finder.binaryObject(src)
	} else {
		e.objects, err = e.finder.findWithMetadata(ctx, src)
	}
	return err
}

// look reads an entry's headers and decides what to do with each object.
func (r *rotation) look(ctx context.Context, e *entry) {
	if list, ok := r.store.(*tokenlist.HeaderReader); ok {
		r.lookListed(e, list.Item())
		return
	}
	err := e.read(ctx, r.store)
	for try := 0; r.shared && !e.loaded && try < maxRereads && errors.Is(err, ErrChanged); try++ {
		err = e.read(ctx, r.store)
	}
	if err != nil {
		result := Rotated{Name: e.Name, State: RotateFailed, Err: err}
		if r.shared && errors.Is(err, fs.ErrNotExist) {
			result.Err = &SkipError{Reason: "deleted meanwhile", Expected: true}
		}
		if why, skipped := errors.AsType[*SkipError](result.Err); skipped {
			result.State = RotateNotObject
			if refined := e.refineSkip(why); refined != why {
				result.Err = refined
			}
		}
		e.objects = []moving{{result: result}}
		return
	}
	e.noteCompressedName()
	for i := range e.objects {
		m := &e.objects[i]
		m.result.Name = e.Name
		if len(e.objects) > 1 {
			m.result.Part = i + 1
		}
		if m.noBody && r.o.Tokens == nil { // a token needs only the header
			m.result.Err = errNoBody
		}
		switch {
		case m.result.State != "":
		case r.listing != nil:
			m.assumeOld()
		default:
			r.of(m).decide(m)
		}
	}
	r.guardParts(ctx, e)
	if r.tokens != nil {
		r.lookUpTokens(e)
	}
}

// decide settles an object unless it is to be rotated.
func (r *rotation) decide(m *moving) {
	result, epoch := &m.result, int(m.origin.Epoch)
	if epoch == 0 || result.Err == errVolume && r.o.Volume != nil {
		m.fail(result.Err)
		return
	}
	result.Keyset, result.Epoch = r.keysetID, epoch
	if m.origin.Keyset != r.to.Keyset {
		result.Keyset = m.origin.Keyset.String()
	}
	arrived := m.origin.Keyset == r.target.Keyset && (m.origin.Epoch == r.target.Epoch || r.target.Keyset != r.to.Keyset)
	switch {
	case arrived && m.intact():
		result.State, result.From, result.To, result.Err = RotateCurrent, epoch, epoch, nil
	case m.origin.Keyset != r.to.Keyset:
		result.State = RotateOther
		result.Err = fmt.Errorf("%w: the object belongs to keyset %s", ErrUnknownKeyset, result.Keyset)
	case m.origin.Epoch > r.to.Epoch:
		m.fail(fmt.Errorf("%w: the object is in epoch %d, epoch %d is active", ErrEpoch, epoch, r.to.Epoch))
	default:
		result.From, result.To = epoch, int(r.target.Epoch)
		if err := cmp.Or(result.Err, r.obstacle(m)); err != nil {
			m.fail(err)
		}
	}
}

// obstacle returns why this run cannot rotate an object, or nil.
func (r *rotation) obstacle(m *moving) error {
	if r.o.Tokens != nil && m.result.Part > 0 {
		return errSeveral
	}
	if h := m.header; h != nil && r.o.Reencrypt == nil && r.to.Modes.Has(h.Mode) && h.Epoch < r.to.EraStart(h.Mode) {
		return fmt.Errorf("%w: a %v object gets from epoch %d to %d only by re-encryption", errEra{}, h.Mode, h.Epoch, r.to.Epoch)
	}
	return m.checkExtent(r.o.Reencrypt != nil)
}

// errEra is an ErrEpoch whose text does not suggest that the epoch is gone.
type errEra struct{}

func (errEra) Error() string   { return protocol.ErrEra.Error() }
func (errEra) Unwrap() []error { return []error{ErrEpoch, protocol.ErrEra} }

// checkExtent refuses to rewrite what may be only the start of an object. Re-encryption is
// safe, as it authenticates the object first.
func (m *moving) checkExtent(reencrypt bool) error {
	if m.header == nil || m.text == nil || !m.text.Ambiguous || reencrypt || !m.needsWhole() {
		return nil
	}
	return fmt.Errorf("at byte %d: %w: it is unclear where its base64 ends; armor it, or store it on its own", m.text.Offset(), armor.ErrEmbedded)
}
