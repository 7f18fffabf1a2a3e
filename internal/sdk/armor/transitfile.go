package armor

import (
	"cmp"
	"context"
	"io"
	"slices"

	"github.com/tae/tae/internal/base/ctxio"
)

// maxTransit is the size in bytes of the longest value that EachTransit offers to replace.
const maxTransit = 32 << 20

// EachTransit is Transits for a document of any size, which it reads three times. It keeps one value in
// memory at a time. The first error of found or of a read ends it, and takes precedence over ErrCompressed.
func EachTransit(ctx context.Context, document *io.SectionReader, found func(Transit) error) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	fromStart := func() io.Reader {
		return &ctxio.Reader{Ctx: ctx, Src: io.NewSectionReader(document, 0, document.Size())}
	}
	// Even its last byte can show that the document is binary.
	content, err := findTransits(fromStart(), func(sighting) {})
	if err != nil && err != ErrCompressed {
		return err
	}

	// A value is delimited once it is known where the next one begins.
	var waiting *sighting
	var window []byte
	var failure error
	deliver := func(next int64) {
		if waiting == nil || failure != nil {
			return
		}
		next = min(next, waiting.offset+maxTransit)
		from, to := waiting.surroundings(next, document.Size())
		window = slices.Grow(window[:0], int(to-from))[:to-from]
		if _, failure = io.ReadFull(io.NewSectionReader(document, from, to-from), window); failure == nil {
			failure = found(waiting.place(window, from, next, content))
		}
		if failure != nil {
			stop()
		}
	}
	_, err = findTransits(fromStart(), func(s sighting) {
		deliver(s.offset)
		waiting = &s
	})
	if err == nil || err == ErrCompressed {
		deliver(document.Size())
	}
	return cmp.Or(failure, err)
}
