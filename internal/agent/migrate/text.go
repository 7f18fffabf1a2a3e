package migrate

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/sdk/armor"
)

// maxText is the size in bytes of the largest input that Text holds in memory.
const maxText = 16 << 20

// Text copies one document from src to dst, and replaces its values wherever they stand.
// Everything else is copied unchanged, including values that fail. It needs Config.Mixed.
//
// A document beyond maxText is read several times, so src must then be a regular file. Its output is
// not held back either: discard dst after an error.
func (m *Migration) Text(ctx context.Context, dst io.Writer, src io.Reader) error {
	if file, ok := src.(*os.File); ok {
		info, statErr := file.Stat()
		start, seekErr := file.Seek(0, io.SeekCurrent)
		if statErr == nil && seekErr == nil && info.Mode().IsRegular() && info.Size()-start > maxText {
			return m.largeText(ctx, dst, file, info, start)
		}
	}

	text, err := io.ReadAll(io.LimitReader(src, maxText+1))
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		return exit.With(exit.Input, err)
	case len(text) > maxText:
		return exit.With(exit.Input, fmt.Errorf("the input exceeds %d MiB, the limit for a pipe with --mixed; save it, and name the file", maxText>>20))
	}

	d := m.document(text)
	if err := m.convert(ctx, d.values); err != nil {
		return err
	}
	m.judgeContent(d)
	if rewritten := d.rewrite(); rewritten != nil {
		text = rewritten
	}
	lines := newLineFinder(bytes.NewReader(d.text))
	for i, place := range d.places {
		m.count(lines.name(place.Offset()), d.values[i])
	}
	for _, v := range d.values[len(d.places):] {
		m.count("the input", v)
	}
	_, err = dst.Write(text)
	return err
}

// largeText is Text for a file from the offset start on, which must stay as it was before.
func (m *Migration) largeText(ctx context.Context, dst io.Writer, file *os.File, before os.FileInfo, start int64) error {
	err := m.stream(ctx, dst, io.NewSectionReader(file, start, before.Size()-start))
	switch after, statErr := file.Stat(); {
	case statErr != nil:
		err = cmp.Or(err, statErr)
	case after.Size() != before.Size() || !after.ModTime().Equal(before.ModTime()):
		err = exit.With(exit.Input, fmt.Errorf("%s changed while it was read; stop the program that writes it", file.Name()))
	}
	if err != nil {
		m.Summary.Migrated = 0 // the output is discarded
	}
	return err
}

// stream converts a document one batch of values at a time.
func (m *Migration) stream(ctx context.Context, dst io.Writer, text *io.SectionReader) error {
	fromStart := func() io.Reader { return &ctxio.Reader{Ctx: ctx, Src: io.NewSectionReader(text, 0, text.Size())} }
	s := &textStream{migration: m, out: armor.NewRewriter(dst, fromStart()), lines: newLineFinder(fromStart())}
	batches := batcher[armor.Transit]{migration: m, process: func(places []armor.Transit) error { return s.write(ctx, places) }}

	found := false
	hidden := armor.EachTransit(ctx, text, func(place armor.Transit) error {
		found = true
		return batches.add(place, len(place.Text))
	})
	if hidden != nil && hidden != armor.ErrCompressed {
		return hidden
	}
	if err := batches.flush(); err != nil {
		return err
	}

	const enough = 4 << 10 // bytes, to recognize compression
	head, err := io.ReadAll(io.LimitReader(fromStart(), enough))
	if err != nil {
		return err
	}
	if s.converted {
		content, err := contentOfStream(fromStart(), head)
		if err != nil {
			return err
		}
		if content == doubtfulText {
			m.warnOnce(warnNotText)
		}
	}
	for _, v := range m.unplacedValues(head, hidden, found) {
		m.count("the input", v)
	}
	return s.explain(s.out.Close())
}

// A textStream is the output of stream.
type textStream struct {
	migration *Migration
	out       *armor.Rewriter
	lines     *lineFinder
	where     string // the line of the latest value
	converted bool   // some value was replaced
}

func (s *textStream) write(ctx context.Context, places []armor.Transit) error {
	values := make([]*value, len(places))
	for i, place := range places {
		values[i] = s.migration.classifyPlace(place)
	}
	if err := s.migration.convert(ctx, values); err != nil {
		return err
	}

	for i, v := range values {
		s.where = s.lines.name(places[i].Offset())
		if v.state == converted {
			if err := replace(s.out, &places[i].Object, v.replacement); err != nil {
				return s.explain(err)
			}
			s.converted = true
		}
		s.migration.count(s.where, v)
	}
	return nil
}

// explain rewords an error of the Rewriter, whose text is about a rotation.
func (s *textStream) explain(err error) error {
	if errors.Is(err, armor.ErrEmbedded) {
		return exit.With(exit.Input, fmt.Errorf("a value in or before %s: %w", s.where, errLength))
	}
	return err
}

// A lineFinder names the lines of ascending offsets in a text.
type lineFinder struct {
	text   *bufio.Reader
	offset int64
	line   int
}

func newLineFinder(text io.Reader) *lineFinder {
	return &lineFinder{text: bufio.NewReader(text), line: 1}
}

func (l *lineFinder) name(offset int64) string {
	for l.offset < offset {
		passed, err := l.text.Peek(int(min(offset-l.offset, int64(l.text.Size()))))
		if err != nil {
			return fmt.Sprint("byte ", offset)
		}
		l.line += bytes.Count(passed, []byte("\n"))
		l.offset += int64(len(passed))
		_, _ = l.text.Discard(len(passed)) // they are buffered
	}
	return fmt.Sprint("line ", l.line)
}
