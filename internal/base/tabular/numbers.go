package tabular

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
)

// Numbers reads one column as integers in units of 10^-Decimals. The whole column decides
// what a cell such as 1,200 means.
type Numbers struct {
	Reader             *Reader
	Problems           *Problems
	Cell               int
	Decimals           int
	Check              func(int64) error // of each value
	EmptyAsZero, Round bool

	Empty, Rounded int  // counts of cells to which those options applied
	Percent        bool // some cell has a percent sign

	values    []int64
	ambiguous []numberCell
	mark      byte // as the cells so far imply
	currency  string
	absolute  bool // some cell is neither zero nor a percentage
}

type numberCell struct {
	row, line  int
	text, unit string
}

// Read appends the cell of the current row.
func (n *Numbers) Read() {
	c := numberCell{row: len(n.values), line: n.Reader.line}
	n.values = append(n.values, 0)
	if c.text, c.unit = cutUnit(n.Reader.cells[n.Cell]); c.text == "" && n.EmptyAsZero {
		c.text = "0"
		n.Empty++
	}
	if err := n.convert(c, n.Reader.DecimalMark); err == errAmbiguous {
		c.text, c.unit = strings.Clone(c.text), strings.Clone(c.unit) // a cell keeps its whole line in memory
		n.ambiguous = append(n.ambiguous, c)
	} else {
		n.report(c, err)
	}
}

// Finish returns the values, which are valid if no problem was added.
func (n *Numbers) Finish() []int64 {
	for _, c := range n.ambiguous {
		mark := n.mark
		// Only in a comma-separated column with three decimals is 1.234 the expected form.
		if mark == 0 && n.Reader.delimiter == "," && n.Decimals >= 3 && strings.Contains(c.text, ".") {
			mark = '.'
		}
		n.report(c, n.convert(c, mark))
	}
	return n.values
}

// convert returns an error if the cell has no value, and reports other problems itself.
func (n *Numbers) convert(c numberCell, mark byte) error {
	decimals := n.Decimals
	if c.unit == "%" {
		decimals -= 2
	}
	v, rounded, err := n.Reader.parse(c.text, decimals, mark)
	if err != nil {
		return err
	}
	if mark == 0 {
		n.mark = cmp.Or(n.mark, impliedMark(c.text))
	}
	if rounded && n.Round {
		n.Rounded++
	} else if rounded {
		n.report(c, fmt.Errorf("more than %d decimals; pass --round, or give the column more decimals in the dataset", n.Decimals))
	}
	if v != 0 {
		n.report(c, n.checkUnit(c.unit))
	}
	n.values[c.row] = v
	n.report(c, n.Check(v))
	return nil
}

func (n *Numbers) checkUnit(unit string) error {
	switch percent := unit == "%"; {
	case percent && n.absolute, !percent && n.Percent:
		return errors.New("the column mixes percentages and other numbers; use one kind")
	case percent:
		n.Percent = true
	case unit != "" && unit != cmp.Or(n.currency, unit):
		return errors.New("the column mixes currencies; convert them to one")
	default:
		n.absolute, n.currency = true, cmp.Or(n.currency, unit)
	}
	return nil
}

func (n *Numbers) report(c numberCell, err error) {
	var option string
	switch err {
	case nil:
		return
	case errAmbiguous:
		option = "; pass --decimal point or --decimal comma"
	case errEmpty:
		option = ", or pass --empty-as-zero"
	}
	n.Problems.Add(n.Reader.ErrorAt(c.line, n.Cell, "%w%s", err, option))
}
