package armor

import (
	"bufio"
	"io"
	"sync"
)

const (
	bufferSize = 64 << 10
	lookahead  = 512 // characters examined to decide what comes next
)

// A scratch is the memory of a source. A database has a source for each cell.
type scratch struct {
	r    *bufio.Reader
	bare decoder
}

var buffers = sync.Pool{New: func() any { return &scratch{r: bufio.NewReaderSize(nil, bufferSize)} }}

// A source reads ASCII characters from a document of unknown encoding. In UTF-16 and
// UTF-32 of either byte order they are single bytes with zeros between them. Reading them
// that way needs no transcoding, so offsets are exact and all other text stays as it is.
type source struct {
	*scratch
	offset int64
	err    error // why the input ended
	zeros  int   // zero bytes between two characters
	lead   int   // zero bytes before the next character: none directly after find
	narrow []byte
	from   int64 // find has returned the markers before this offset
}

func newSource(r io.Reader) *source {
	s := &source{scratch: buffers.Get().(*scratch)}
	s.r.Reset(r)
	return s
}

func (s *source) release() {
	s.r.Reset(nil)
	buffers.Put(s.scratch)
}

// failure returns the read error, if the input did not simply end.
func (s *source) failure() error {
	if s.err == io.EOF {
		return nil
	}
	return s.err
}

// peek returns the next n bytes, or fewer at the end of the input.
func (s *source) peek(n int) []byte {
	if s.err != nil {
		n = min(n, s.r.Buffered())
	}
	b, err := s.r.Peek(n)
	if err != nil {
		s.err = err
	}
	return b
}

func (s *source) discard(n int) {
	n, _ = s.r.Discard(n) // only peeked bytes are discarded
	s.offset += int64(n)
}

// chars returns up to lookahead characters, one byte each.
func (s *source) chars() []byte {
	b := s.peek(lookahead * (s.zeros + 1))
	if s.zeros == 0 {
		return b
	}
	s.narrow = s.narrow[:0]
	for i := s.lead; i < len(b); i += s.zeros + 1 {
		if i > 0 && b[i-1] != 0 {
			return append(s.narrow, 0xff) // beyond Latin-1, so no part of an object
		}
		s.narrow = append(s.narrow, b[i])
	}
	return s.narrow
}

// skip consumes n > 0 characters.
func (s *source) skip(n int) {
	s.discard(s.lead + n + (n-1)*s.zeros)
	s.lead = s.zeros
}

// position returns the offset of the next character.
func (s *source) position() int64 { return s.offset + int64(s.lead) }

// widen appends text with zeros before each character.
func widen(dst, text []byte, zeros int) []byte {
	if zeros == 0 {
		return append(dst, text...)
	}
	for _, c := range text {
		dst = append(append(dst, "\x00\x00\x00"[:zeros]...), c)
	}
	return dst
}

// find advances to the next marker. It returns nil at the end of the input, or when
// passed, which is shown the bytes before the marker, returns false.
func (s *source) find(markers *markerSet, passed func([]byte) bool) *marker {
	for {
		s.peek(2 * lookahead)
		b := s.peek(s.r.Buffered())
		next := len(b)
		if s.err == nil {
			next -= lookahead // a marker may straddle the end of the buffer
		}
		first, at := markers.index(b, int(max(s.from-s.offset, 0)))
		if first != nil && at < next {
			next = at
		} else {
			first = nil
		}
		if len(b) == 0 || !passed(b[:next]) {
			return nil
		}
		s.discard(next)
		if first != nil {
			s.zeros, s.lead, s.from = first.zeros, 0, s.offset+1
			return first
		}
	}
}
