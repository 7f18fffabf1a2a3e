package audit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A Position is the place in a log before which a search goes on. The zero value is the log's end.
type Position struct {
	file   string // without its directory
	offset int64
}

func (p Position) String() string { return fmt.Sprint(p.file, ":", p.offset) }

// ParsePosition is the inverse of String. The empty text is the log's end.
func ParsePosition(text string) (Position, error) {
	if text == "" {
		return Position{}, nil
	}
	file, digits, _ := strings.Cut(text, ":")
	offset, err := strconv.ParseUint(digits, 10, 63)
	if err != nil || ownNumber(file) == 0 {
		return Position{}, fmt.Errorf("%.64q is not a position in the log; search again", text)
	}
	return Position{file, int64(offset)}, nil
}

// StepLimits end a step of Browse, whichever is reached first.
type StepLimits struct {
	Matches int
	Bytes   int64
}

// A Step is the result of searching one stretch of a log. Its hash chain has not been verified.
type Step struct {
	Matches        []*Line   // newest first
	Newest, Oldest time.Time // of the entries that were read
	Damaged        int       // lines that could not be parsed

	// Objects has the query's IDs and those that rotations link to them, which the next step needs.
	// Late has those that were found too late to search the newer entries for them.
	Objects, Late []string

	Next  *Position // nil if nothing is left to search
	First *Line     // the log's first entry, if nothing is left and the period begins before it
}

// Browse searches the log in dir, which may be in use, backward from a position. It stops at a limit, or
// when ctx ends, but not before it has read one line. Its memory does not depend on the size of the log.
//
// A query without filters selects every entry. Any other selects decryptions, rotations and refused requests:
// a client without any right is refused before it can ask for a decryption.
func Browse(ctx context.Context, dir string, q Query, from Position, limits StepLimits) (Step, error) {
	files, err := Files(dir)
	if err != nil {
		return Step{}, err
	}
	b := &browser{q: q, limits: limits, buffer: make([]byte, backwardBlock), wanted: map[string]bool{}}
	for _, id := range q.Objects {
		b.wanted[id] = true
	}
	for {
		before := b.read
		if err := b.pass(ctx, files, from); err != nil {
			return Step{}, err
		}
		// Only a pass from the log's end finds all newer entries of the late IDs.
		canRepeat := from == Position{} && b.read-before < limits.Bytes-b.read && ctx.Err() == nil
		if len(b.step.Late) == 0 || !canRepeat {
			b.step.Objects = slices.Sorted(maps.Keys(b.wanted))
			return b.step, nil
		}
	}
}

// A browser is the state of one call of Browse.
type browser struct {
	q      Query
	limits StepLimits
	buffer []byte
	wanted map[string]bool // the IDs of q's objects that are known so far
	read   int64           // bytes, in all passes
	step   Step            // of the present pass
}

func (b *browser) pass(ctx context.Context, files []string, from Position) error {
	b.step = Step{}
	for _, name := range slices.Backward(files) {
		if from.file != "" && filepath.Base(name) > from.file {
			continue
		}
		err := b.readFile(ctx, name, from)
		if errors.Is(err, fs.ErrNotExist) { // retention has just removed it
			continue
		}
		if err != nil || b.step.Next != nil {
			return err
		}
	}
	if len(files) > 0 {
		if line := firstLine(files[0]); line != nil && b.q.Since.Before(parseTime(line.Time)) {
			b.step.First = line
		}
	}
	return nil
}

func (b *browser) readFile(ctx context.Context, name string, from Position) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	r := backwardReader{file: f, buffer: b.buffer}
	if r.end, err = f.Seek(0, io.SeekEnd); err != nil {
		return err
	}
	if filepath.Base(name) == from.file {
		r.end = min(r.end, from.offset)
	}
	for isLast := true; r.end > 0; {
		if b.mustStop(ctx) {
			b.step.Next = &Position{filepath.Base(name), r.end}
			return nil
		}
		text, err := r.previous()
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		b.read += int64(len(text))
		text, complete := bytes.CutSuffix(text, []byte("\n"))
		if !complete {
			continue
		}
		line, err := parse(text)
		if err != nil {
			b.step.Damaged++
			continue
		}
		b.visit(line)
		// Only whole files are skipped, so that a few entries with a wrong clock do not end the search.
		if isLast && b.skips(firstTime(name), b.step.Oldest) {
			return nil
		}
		isLast = false
	}
	return nil
}

func (b *browser) mustStop(ctx context.Context) bool {
	spent := len(b.step.Matches) >= b.limits.Matches || b.read >= b.limits.Bytes || ctx.Err() != nil
	return spent && b.read > 0
}

// skips reports whether a file whose first and last entries have these times is of no interest.
// A rotation at any time may link an object to its other IDs.
func (b *browser) skips(begin, end time.Time) bool {
	ordered := !begin.IsZero() && !end.Before(begin)
	return ordered && len(b.wanted) == 0 && !b.q.overlaps(begin, end)
}

func (b *browser) visit(l *Line) {
	b.step.Oldest = parseTime(l.Time)
	if b.step.Newest.IsZero() {
		b.step.Newest = b.step.Oldest
	}
	if len(b.wanted) > 0 {
		b.link(l)
		l.Objects = slices.DeleteFunc(l.Objects, func(id string) bool { return !b.wanted[id] })
		if len(l.Objects) == 0 {
			return
		}
	}
	ofInterest := l.Op == "decrypt" || l.Op == "rotate" || l.refused()
	if !b.q.HasFilter() || ofInterest && b.q.Admits(l) {
		b.step.Matches = append(b.step.Matches, l)
	}
}

// link adds the IDs that a rotation links to a wanted one.
func (b *browser) link(l *Line) {
	for i := range min(len(l.Objects), len(l.RotatedTo)) {
		from, to := l.Objects[i], l.RotatedTo[i]
		if b.wanted[from] == b.wanted[to] {
			continue
		}
		other := from
		if b.wanted[from] {
			other = to
		}
		other = strings.Clone(other) // it shares its memory with all IDs of the line
		b.wanted[other] = true
		b.step.Late = append(b.step.Late, other)
	}
}
