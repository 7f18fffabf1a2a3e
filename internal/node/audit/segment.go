package audit

import (
	"bytes"
	"errors"
	"fmt"
	"time"
)

// A segment is the part of one file whose own chain has been verified. An archive may have
// very many, so it keeps little.
type segment struct {
	name, node  string
	first, last uint64 // numbers of its lines
	prev, head  string // hashes of the line before it, and of its last line
	begin, end  time.Time
	count       int
	damaged     bool // the file goes on with a line that does not verify

	expired     uint64 // from its last line about retention
	expiredHash string
	displaced   string

	repeated int // leading lines that an earlier segment has too
}

// readFile verifies one file, and passes the lines that it parses to visit, which may be nil.
// Of the requests before since, it parses the last decryption, which names some of the nodes.
// With an error, the segment has the lines before the damage.
func readFile(name string, since cutoff, visit func(*Line)) (*segment, error) {
	s := &segment{name: name}
	var end, lastRead []byte
	err := scan(name, func(number int, b []byte) error {
		if e, ok := since.earlier(b); ok && s.continuedBy(e) {
			s.last, end = e.seq, append(end[:0], e.time...)
			if bytes.Contains(b, []byte(`"op":"decrypt"`)) && bytes.Contains(b, []byte(`"result":"ok"`)) {
				lastRead = append(lastRead[:0], b...)
			}
		} else {
			line, err := s.add(b)
			if err != nil {
				return fmt.Errorf("%s: line %d: %w", name, number, err)
			}
			end = append(end[:0], line.Time...)
			if visit != nil {
				visit(line)
			}
		}
		s.head = hashLine(b)
		s.count++
		return nil
	})
	if line, err := parse(lastRead); err == nil && visit != nil {
		visit(line)
	}
	s.end = parseTime(string(end))
	if err == nil && s.count == 0 {
		err = fmt.Errorf("%s: is empty", name)
	}
	s.damaged = err != nil
	return s, err
}

// parseTime returns the zero time for an invalid timestamp.
func parseTime(text string) time.Time {
	at, _ := time.Parse(time.RFC3339Nano, text)
	return at
}

func (s *segment) continuedBy(e envelope) bool {
	return s.count > 0 && string(e.prev) == s.head && e.seq == s.last+1 && string(e.node) == s.node
}

// add checks that a line continues the file.
func (s *segment) add(b []byte) (*Line, error) {
	line, err := parse(b)
	switch {
	case err != nil:
		return nil, err
	case s.count == 0 && line.Seq == 1 && line.Prev != first:
		return nil, errors.New("starts the log but refers to a previous line")
	case s.count == 0:
		s.node, s.first, s.prev, s.begin = line.Node, line.Seq, line.Prev, parseTime(line.Time)
	case line.Prev != s.head:
		return nil, errors.New("breaks the hash chain: a line was altered, deleted or moved")
	case line.Seq != s.last+1 || line.Node != s.node:
		return nil, fmt.Errorf("has number %d of node %.64s after number %d of node %.64s", line.Seq, line.Node, s.last, s.node)
	}
	if line.Expired > s.expired {
		s.expired, s.expiredHash = line.Expired, line.ExpiredHash
	}
	if line.Op == opDisplaced {
		s.displaced = fmt.Sprintf("%.64s reported at %.40s: %.100s", line.Node, line.Time, line.Detail)
	}
	s.last = line.Seq
	line.Objects, line.RotatedTo = nil, nil // most of the memory, and covered by the hash
	return line, nil
}
