package tabular

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// An Error locates a fault in the input.
type Error struct {
	Line, Column int    // from 1; Column is 0 for a whole row
	Name         string // of the column, if there is a header
	Err          error

	kind string // the same for faults that differ only in detail
}

func (e *Error) Error() string {
	switch {
	case e.Column == 0:
		return fmt.Sprintf("line %d: %v", e.Line, e.Err)
	case e.Name == "":
		return fmt.Sprintf("line %d, column %d: %v", e.Line, e.Column, e.Err)
	}
	return fmt.Sprintf("line %d, column %d (%q): %v", e.Line, e.Column, e.Name, e.Err)
}

func (e *Error) Unwrap() error { return e.Err }

// Problems keeps the first fault of each kind in each column, and counts the others.
type Problems struct{ list []*problem }

type problem struct {
	first *Error
	more  int
}

// Add records a fault.
func (p *Problems) Add(e *Error) {
	for _, known := range p.list {
		if known.first.Column == e.Column && known.first.kind == e.kind {
			known.more++
			return
		}
	}
	p.list = append(p.list, &problem{first: e})
}

// List returns an error for each kind, in the order of the file.
func (p *Problems) List() (errs []error) {
	slices.SortStableFunc(p.list, func(a, b *problem) int { return cmp.Compare(a.first.Line, b.first.Line) })
	for _, known := range p.list {
		var err error = known.first
		if known.more > 0 {
			err = fmt.Errorf("%w (and %d more)", err, known.more)
		}
		errs = append(errs, err)
	}
	return errs
}

// ErrorAt returns an error for the cell with this index in a line, or with -1 for the whole
// row. Its kind is the error that it wraps, or else format.
func (r *Reader) ErrorAt(line, cell int, format string, args ...any) *Error {
	e := &Error{Line: line, Column: cell + 1, Err: fmt.Errorf(format, args...), kind: format}
	if cause := errors.Unwrap(e.Err); cause != nil {
		e.kind = cause.Error()
	}
	if cell >= 0 && cell < len(r.header) {
		e.Name = r.header[cell]
	}
	return e
}

// Errorf is ErrorAt for the current row.
func (r *Reader) Errorf(cell int, format string, args ...any) *Error {
	return r.ErrorAt(r.line, cell, format, args...)
}
