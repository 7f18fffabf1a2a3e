package rotator

import (
	"bytes"
	"context"
	"io"
	"math/bits"

	"github.com/tae/tae/protocol"
)

// A limitedStore is a BatchStore whose entries may have a maximum length, as cells of a
// varchar(n) do. A dry run fails the entries that would outgrow it.
type limitedStore interface {
	// LimitsLength reports whether the named entry has a limit.
	LimitsLength(name string) bool
	// CheckLength returns an error if the named entry could not hold this much data.
	CheckLength(name string, data []byte) error
}

// predictHeaders notes the sizes of the new headers, in place of the request for a group.
func (r *rotation) predictHeaders(group []*moving) {
	for _, m := range group {
		m.newHeaderSize = r.method.headerSize(m, len(group))
	}
}

// largestHeader returns the size in bytes of a new header, if so many objects share a request.
// That of a sealed tae3 object holds its path in the hash tree of the request.
func largestHeader(cert *protocol.Certificate, mode protocol.Mode, together int) int {
	const pathStep = 32
	size := protocol.StreamHeaderSize(cert, mode)
	if cert.Suite == protocol.SuiteTAE3 && mode == protocol.ModeSealed {
		size += pathStep * bits.Len(uint(together-1))
	}
	return size
}

// predictLength returns an error if the store could not hold an entry with its new headers.
func (r *rotation) predictLength(ctx context.Context, e *entry) error {
	limits := r.store.limits
	if limits == nil || !limits.LimitsLength(e.Name) {
		return nil
	}
	var standIn bytes.Buffer
	if err := e.rewrite(ctx, &standIn, bytes.NewReader(e.Data), blankHeader); err != nil {
		return err
	}
	return limits.CheckLength(e.Name, standIn.Bytes())
}

// blankHeader is the converter whose result has only the length of the new object.
func blankHeader(_ context.Context, m *moving, dst io.Writer, src io.Reader) error {
	if _, err := io.CopyN(io.Discard, src, int64(m.header.Size())); err != nil {
		return err
	}
	_, err := io.Copy(dst, io.MultiReader(bytes.NewReader(make([]byte, m.newHeaderSize)), src))
	return err
}
