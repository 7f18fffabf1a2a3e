package audit

import (
	"bytes"
	"io"
	"os"
	"slices"
)

// tailSize bounds the time and memory of ReadTail, in bytes of the log.
const tailSize = 1 << 20

// A Tail is the end of a log. Its hash chain has not been verified.
type Tail struct {
	Lines   []*Line // newest first
	Damaged int     // lines that could not be parsed
}

// ReadTail reads the last MiB of the log in dir, which may be in use.
func ReadTail(dir string) (t Tail, err error) {
	files, err := Files(dir)
	for i, left := len(files)-1, int64(tailSize); i >= 0 && left > 0 && err == nil; i-- {
		var n int64
		n, err = t.read(files[i], left)
		left -= n
	}
	return t, err
}

func (t *Tail) read(name string, limit int64) (int64, error) {
	f, err := os.Open(name)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return 0, err
	}
	n := min(size, limit)
	b := make([]byte, n)
	if _, err := f.ReadAt(b, size-n); err != nil {
		return 0, err
	}
	if n < size {
		_, b, _ = bytes.Cut(b, []byte("\n"))
	}
	lines := bytes.Split(b, []byte("\n"))
	for _, text := range slices.Backward(lines[:len(lines)-1]) { // the last is empty or being written
		if line, err := parse(text); err == nil {
			t.Lines = append(t.Lines, line)
		} else {
			t.Damaged++
		}
	}
	return n, nil
}

// Find returns the decryptions and rotations that match q. Unlike Search it includes refused
// requests. Objects are followed only through the rotations within t.
func (t Tail) Find(q Query) (found []*Line) {
	wanted, _ := lineage(q.Objects, func(visit func(*Line) error) error {
		for _, l := range t.Lines {
			_ = visit(l) // only reading a file can fail
		}
		return nil
	})
	for _, l := range t.Lines {
		if !q.matches(l) {
			continue
		}
		if len(wanted) == 0 {
			found = append(found, l)
			continue
		}
		match := *l
		match.Objects, match.RotatedTo = slices.DeleteFunc(slices.Clone(l.Objects), func(id string) bool { return !wanted[id] }), nil
		if len(match.Objects) > 0 {
			found = append(found, &match)
		}
	}
	return found
}
