package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"io/fs"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/tae/tae/internal/armor"
	"github.com/tae/tae/internal/format"
	"github.com/tae/tae/internal/storemeta"
	"github.com/tae/tae/protocol"
)

// Only the first part of an object that was cut into parts has a header. Rotating it would
// leave the other parts behind, and without a key nothing proves that a body is complete. So a
// rotation judges by the entry's name and length.

// An extent describes how an entry's content ends.
type extent struct {
	size     int64 // in bytes; 0 if unknown
	openFrom int64 // from this offset on, a text has only unpadded base64 and white space
}

// add accounts for the next bytes of a text.
func (x *extent) add(p []byte) {
	end := len(p)
	for end > 0 && continuesBase64[p[end-1]] {
		end--
	}
	if end > 0 {
		x.openFrom = x.size + int64(end)
	}
	x.size += int64(len(p))
}

var continuesBase64 = func() (is [256]bool) {
	for _, c := range "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/ \t\r\n\x00" { // NUL for UTF-16
		is[c] = true
	}
	return is
}()

// round reports whether the size is one that programs choose for parts.
func (x *extent) round() bool { return x.size > 0 && (x.size%65_536 == 0 || x.size%100_000 == 0) }

// needsWhole reports whether rotating only the start of the object would damage it. A sealed
// body never changes, but the header of tae3 changes its length, and so the alignment of base64.
func (m *moving) needsWhole() bool {
	return m.header.Mode != protocol.ModeSealed || m.text != nil && m.header.Suite != protocol.SuiteTAE1
}

// openEnded returns the pending object that reaches the end of the entry and needs to be
// whole, or nil.
func (e *entry) openEnded() *moving {
	for m := range e.pending {
		if m.field == nil && m.needsWhole() && (m.text == nil || m.text.Offset() >= e.finder.extent.openFrom && e.isLast(m)) {
			return m
		}
	}
	return nil
}

func (e *entry) isLast(m *moving) bool {
	i := len(e.objects) - 1
	for e.objects[i].field != nil {
		i--
	}
	return m == &e.objects[i]
}

// guardParts settles an object that may be only a first part.
func (r *rotation) guardParts(ctx context.Context, e *entry) {
	m := e.openEnded()
	if _, given := r.store.(*rowStore); m == nil || given || r.o.Reencrypt != nil { // that authenticates the object first
		return
	}
	if r.o.Complete != nil && r.o.Complete(e.Name) {
		return
	}
	m.extent = &e.finder.extent
	switch reason, err := r.partsReason(ctx, e.Name, m); {
	case err != nil:
		m.fail(err)
	case reason != "":
		m.result.State, m.result.To, m.result.Err = RotateNotObject, 0, &SkipError{Reason: reason, AtRisk: true}
	}
}

func (r *rotation) partsReason(ctx context.Context, name string, m *moving) (string, error) {
	seconds, err := r.parts.seconds(ctx, r.store, name)
	if err != nil {
		return "", fmt.Errorf("looking for further parts of it: %w", err)
	}
	for _, second := range seconds {
		if found, err := holdsFragment(ctx, r.store, second); err != nil {
			// Not %w: the second entry's error must not pass for one of the first.
			return "", fmt.Errorf("%q may be its second part, and cannot be read: %v", second, err)
		} else if found {
			return storemeta.ReasonContinued, nil
		}
	}
	if m.header.Mode == protocol.ModeLayered { // it can be repaired; see warnOfRoundSize
		return "", nil
	}
	if m.extent.size == 0 {
		if m.extent.size, err = readSize(ctx, r.store, name); err != nil {
			return "", err
		}
	}
	if m.extent.round() {
		return storemeta.ReasonRoundSize, nil
	}
	return "", nil
}

func (r *rotation) warnOfRoundSize(m *moving) {
	if m.extent != nil && m.extent.round() && m.result.Err == nil && r.o.Warn != nil {
		r.o.Warn(fmt.Errorf("%q has a round length of %d bytes; if it is only the first part of an object, "+
			"that needs `tae-client repair` once it is rotated; otherwise declare it complete", m.result.Name, m.extent.size))
	}
}

// sizeOf returns the size of what a store has opened, or 0 if src does not tell.
func sizeOf(src io.Reader) int64 {
	switch s := src.(type) {
	case interface{ Size() int64 }:
		return s.Size()
	case *os.File:
		size, _ := s.Seek(0, io.SeekEnd)
		return size
	}
	return 0
}

func readSize(ctx context.Context, store Store, name string) (int64, error) {
	src, _, err := store.Open(ctx, name)
	if err != nil {
		return 0, err
	}
	defer src.Close()
	return io.Copy(io.Discard, contextReader{ctx, src})
}

// fragmentProbe is how many bytes of a second part are examined.
const fragmentProbe = 32 << 10

// holdsFragment reports whether an entry exists and has data that is not recognized.
func holdsFragment(ctx context.Context, store Store, name string) (bool, error) {
	src, err := openSecond(ctx, store, name)
	if errors.Is(err, fs.ErrNotExist) || isSkipped(err) {
		return isUnexamined(err), nil
	}
	if err != nil {
		return false, err
	}
	defer src.Close()
	head, err := io.ReadAll(io.LimitReader(src, fragmentProbe))
	if err != nil || len(head) == 0 {
		return false, err
	}
	if format.Identify(head) != format.Unknown {
		return false, nil
	}
	// An object among binary data shows nothing: several may have been joined, and then cut.
	found, _ := armor.Scan(bytes.NewReader(head)) // too small to exceed a limit
	return !slices.ContainsFunc(found, func(o armor.Object) bool { return o.Err == nil || errors.Is(o.Err, armor.ErrArmor) }), nil
}

func openSecond(ctx context.Context, store Store, name string) (io.ReadCloser, error) {
	if files, ok := store.(*fileRun); ok { // unlike Open, it follows a link, as whoever joins the parts does
		return os.Open(files.path(name))
	}
	src, _, err := store.Open(ctx, name)
	return src, err
}

// partNames finds the names of second parts. It is safe for concurrent use.
type partNames struct {
	declared *atomic.Pointer[storemeta.Naming]

	once   sync.Once
	listed map[uint64]struct{} // hashes of all names, for a store that declares no Naming
	seed   maphash.Seed
	err    error
}

func (p *partNames) seconds(ctx context.Context, store Store, name string) ([]string, error) {
	if naming := p.declared.Load(); naming != nil {
		return (*naming)(name), nil
	}
	seconds := storemeta.SecondParts(name)
	if len(seconds) == 0 {
		return nil, nil
	}
	// Store does not say what Open does with a name that it never listed.
	p.once.Do(func() {
		p.listed, p.seed = map[uint64]struct{}{}, maphash.MakeSeed()
		p.err = store.List(ctx, "", func(name string) bool {
			p.listed[maphash.String(p.seed, name)] = struct{}{}
			return true
		})
	})
	return slices.DeleteFunc(seconds, func(second string) bool {
		_, listed := p.listed[maphash.String(p.seed, second)]
		return !listed
	}), p.err
}
