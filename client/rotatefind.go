package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/tae/tae/internal/armor"
	"github.com/tae/tae/internal/format"
	"github.com/tae/tae/protocol"
)

var (
	errVolume  = errors.New("it is an encrypted volume, which must be rewrapped in place as a local file, by `tae-client rotate` or package volume")
	errTable   = errors.New("it is a compute table, which cannot follow to a new epoch; encrypt it again from its source")
	errMangled = fmt.Errorf("%w: it is a binary object that a text conversion has damaged; restore it from the original", ErrNotObject)
)

// compressedMagics begin gzip, zip, zstd, xz, bzip2, lz4 and 7z files.
var compressedMagics = []string{"\x1f\x8b\x08", "PK\x03\x04", "\x28\xb5\x2f\xfd", "\xfd7zXZ", "BZh", "\x04\x22\x4d\x18", "7z\xbc\xaf"}

// A finder has the memory to read one binary object's header, so that the usual entry
// needs no allocation. Its results are valid until its next use.
type finder struct {
	peeked peeked
	header headerRoom
	object [1]moving
}

// findObjects returns the objects in src, or a *SkipError if there are none. Of a binary
// object it reads only the header.
func (f *finder) findObjects(ctx context.Context, src io.Reader) ([]moving, error) {
	p := &f.peeked
	p.rest = unbroken{src}
	defer func() { p.rest.src = nil }() // the source may hold much memory
	n, err := io.ReadFull(&p.rest, p.buf[:])
	if err != nil && err != io.EOF && err != io.ErrUnexpectedEOF {
		return nil, err
	}
	head := p.buf[:n]
	p.head, src = head, p
	begins := func(magic string) bool { return bytes.HasPrefix(head, []byte(magic)) }
	if n == 0 {
		return nil, &SkipError{Reason: "empty"}
	}
	switch format.Identify(head) {
	case format.Object:
		return f.binaryObject(src)
	case format.Volume:
		return nil, errVolume
	case format.Table:
		return []moving{{origin: format.TableOrigin(head), result: Rotated{Err: errTable}}}, nil
	case format.MangledObject:
		return nil, errMangled
	}
	objects, err := embeddedObjects(&volumeProbe{src: contextReader{ctx, src}})
	switch {
	case err != nil:
		return nil, err
	case slices.ContainsFunc(compressedMagics, begins):
		// Ciphertext does not compress, so some objects show even here; others may not.
		why := &SkipError{Reason: "compressed, not searched", AtRisk: true}
		return append([]moving{{result: Rotated{State: RotateNotObject, Err: why}}}, objects...), nil
	case len(objects) == 0:
		return nil, &SkipError{Reason: ErrNotObject.Error()}
	}
	return objects, nil
}

// peeked is a source whose first bytes were read ahead. io.MultiReader would allocate.
type peeked struct {
	buf  [format.HeadSize]byte
	head []byte
	rest unbroken
}

func (p *peeked) Read(b []byte) (int, error) {
	if len(p.head) == 0 {
		return p.rest.Read(b)
	}
	n := copy(b, p.head)
	p.head = p.head[n:]
	return n, nil
}

// A volumeProbe fails with errVolume when it passes the second header of a volume, which
// identifies one whose first header is damaged.
type volumeProbe struct {
	src    io.Reader
	offset int64
	seen   [format.VolumeMarkSize]byte
}

func (v *volumeProbe) Read(p []byte) (int, error) {
	n, err := v.src.Read(p)
	if at := format.VolumeSlot - v.offset; -int64(len(v.seen)) < at && at < int64(n) {
		copy(v.seen[max(-at, 0):], p[max(at, 0):n])
	}
	v.offset += int64(n)
	if format.IsVolumeCopy(v.seen[:], 1) {
		return n, errVolume
	}
	return n, err
}

func (f *finder) binaryObject(src io.Reader) ([]moving, error) {
	h, err := f.header.read(src)
	if err != nil {
		return nil, err
	}
	f.object[0] = moving{header: h, origin: format.Origin{Keyset: h.Keyset, Epoch: h.Epoch}}
	return f.object[:], nil
}

func embeddedObjects(src io.Reader) ([]moving, error) {
	found, err := armor.Scan(src)
	if err != nil {
		return nil, err
	}
	objects := make([]moving, len(found))
	for i := range found {
		m, text, h := &objects[i], &found[i], new(protocol.Header)
		m.text = text
		_, err := h.Parse(text.Head)
		if bytes.HasPrefix(text.Head, []byte(protocol.Magic)) && !errors.Is(err, protocol.ErrObjectVersion) {
			m.origin = format.ObjectOrigin(text.Head)
		}
		if err = cmp.Or(text.Err, err); err != nil {
			m.result.Err = fmt.Errorf("at byte %d: %w", text.Offset(), err)
			continue
		}
		m.header = h
	}
	return objects, nil
}
