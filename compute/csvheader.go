package compute

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/tae/tae/internal/base/tabular"
	"github.com/tae/tae/internal/compute/plan"
)

func (o CSVOptions) check(t plan.Table) error {
	if o.DecimalMark != 0 && o.DecimalMark != '.' && o.DecimalMark != ',' {
		return errors.New("the decimal mark must be a point or a comma")
	}
	if o.NumberRows && o.ID != "" {
		return errors.New("--id and --number-rows exclude each other")
	}
	for _, name := range slices.Sorted(maps.Keys(o.Titles)) {
		if !slices.ContainsFunc(t.Columns, func(c plan.Column) bool { return c.Name == name }) {
			return fmt.Errorf("table %s has no column %.70q; the form is --column NAME=TITLE", t.Name, name)
		}
	}
	return nil
}

// readHeader matches the file's columns with the table's. A missing one is only a problem,
// so that the others are still checked.
func (s *sheet) readHeader(in io.Reader) (err error) {
	if err := s.o.check(s.table); err != nil {
		return err
	}
	var titles []string
	for _, c := range s.table.Columns {
		titles = append(titles, cmp.Or(s.o.Titles[c.Name], c.Name))
	}
	if s.Reader, err = tabular.NewTable(in, cmp.Or(s.o.ID, "id"), titles...); err != nil {
		return err
	}
	s.DecimalMark = s.o.DecimalMark
	if s.o.EmptyAsZero {
		s.ExpectEmpty()
	}
	for i, c := range s.table.Columns {
		s.addColumn(c, titles[i])
	}
	s.id = s.findID()
	for _, line := range s.Ignored() {
		s.o.Note(fmt.Sprintf("ignored line %d, above the header", line))
	}
	for i, title := range s.Header() {
		if i != s.id && !s.uses(i) {
			s.o.Note(fmt.Sprintf("ignored column %d (%.70q)", i+1, title))
		}
	}
	return nil
}

// find returns the cell with a title, or -1.
func (s *sheet) find(title string) int {
	cells := s.Find(title)
	if cells == nil {
		return -1
	}
	if len(cells) > 1 {
		s.problems.Add(s.Errorf(cells[1], "column %d has the same name; rename one", cells[0]+1))
	}
	return cells[0]
}

func (s *sheet) uses(cell int) bool {
	return slices.ContainsFunc(s.columns, func(c sheetColumn) bool { return c.Cell == cell })
}

func (s *sheet) addColumn(c plan.Column, title string) {
	switch cell := s.find(title); {
	case cell < 0:
		s.problems.Add(s.Errorf(-1, "%w; if its title differs, pass --column %s=TITLE", fmt.Errorf("no column %s", title), c.Name))
	case s.uses(cell):
		s.problems.Add(s.Errorf(cell, "it would fill two columns of the table; check --column"))
	default:
		s.columns = append(s.columns, sheetColumn{plan: c, Numbers: &tabular.Numbers{Reader: s.Reader, Problems: &s.problems, Cell: cell, Decimals: c.Decimals,
			EmptyAsZero: s.o.EmptyAsZero, Round: s.o.Round, Check: func(v int64) error { return checkRange(c, v) }}})
	}
}

func (s *sheet) findID() int {
	if s.o.NumberRows {
		if len(s.dataset.Tables) > 1 {
			s.o.Warn("rows are numbered, so all tables of the batch must list the same rows in the same order")
		}
		return -1
	}
	title := cmp.Or(s.o.ID, "id")
	id := s.find(title)
	if id < 0 && s.o.ID == "" && len(s.columns) == len(s.table.Columns) {
		id = s.inferID()
	}
	if id < 0 {
		s.problems.Add(s.Errorf(-1, "no column %q for the public row IDs; select one with --id, or pass --number-rows", title))
	} else if s.uses(id) {
		s.problems.Add(s.Errorf(id, "row IDs are public, so they cannot be a column of the table"))
	}
	return id
}

// inferID never chooses among several columns, nor one that the dataset keeps secret: it would
// be published. A column without a name counts too, since R and pandas write row IDs that way.
func (s *sheet) inferID() int {
	if len(s.Header()) != len(s.columns)+1 {
		return -1
	}
	id := 0
	for s.uses(id) {
		id++
	}
	if s.Header()[id] == "" || slices.ContainsFunc(s.dataset.Columns, func(c plan.Column) bool { return slices.Contains(s.Find(c.Name), id) }) {
		return -1
	}
	s.o.Warn(fmt.Sprintf("column %d (%.70q) is used for the row IDs, which are not encrypted; confirm it with --id, or pass --number-rows if it is secret", id+1, s.Header()[id]))
	return id
}
