package audit

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"
)

// An overlap is the result of comparing a segment with one that begins no later.
type overlap struct {
	same int // leading lines that the earlier one has too
	// forked is set if the next lines of the two differ, although they follow the same line.
	forked       bool
	ours, theirs time.Time // of those lines
}

// A cursor compares later segments with its own. They come in the order of their first lines,
// so it mostly moves forward, and a large file is read once for all the pieces that it covers.
type cursor struct {
	*segment
	chain  *chain
	reader *lineReader
}

func (c *cursor) close() {
	if c.reader != nil {
		c.reader.close()
		c.reader = nil
	}
}

// line returns the line with a number. The bytes are valid until the next call.
func (c *cursor) line(seq uint64) (b []byte, err error) {
	number := int(seq-c.first) + 1
	if c.reader == nil || c.reader.number >= number {
		c.close()
		if c.reader, err = reopen(c.name); err != nil {
			return nil, err
		}
	}
	for err == nil && c.reader.number < number {
		b, err = c.reader.next()
	}
	if err == io.EOF {
		err = fmt.Errorf("%s: was shortened while it was read", c.name)
	}
	return b, err
}

func (c *cursor) compare(s *segment) (o overlap, err error) {
	if s.last == c.last && s.head == c.head { // the hash covers all earlier lines
		return overlap{same: s.count}, nil
	}
	later := cursor{segment: s}
	defer later.close()
	for ; o.same < s.count && s.first+uint64(o.same) <= c.last; o.same++ {
		seq := s.first + uint64(o.same)
		theirs, err := c.line(seq)
		if err != nil {
			return o, err
		}
		ours, err := later.line(seq)
		if err != nil {
			return o, err
		}
		if !bytes.Equal(ours, theirs) {
			a, b := linkOf(ours), linkOf(theirs)
			o.forked, o.ours, o.theirs = seq > 1 && a.Prev == b.Prev, a.Time, b.Time
			break
		}
	}
	return o, nil
}

func isRegular(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Mode().IsRegular()
}

// reopen opens a file that has been read before, which a pipe does not allow.
func reopen(name string) (*lineReader, error) {
	if !isRegular(name) {
		return nil, &fs.PathError{Op: "compare", Path: name, Err: errors.New("overlaps another file, so it must be a regular file")}
	}
	return openLines(name)
}
