package tabular

import (
	"bufio"
	"io"
	"strings"

	"github.com/tae/tae/internal/base/lazyregexp"
)

// A Writer writes comma-separated rows. It is not safe for concurrent use.
type Writer struct {
	// Verbatim turns off the protection of text, for output that only programs read.
	Verbatim bool

	out   *bufio.Writer
	inRow bool
}

// NewWriter returns a Writer, whose errors Flush reports.
func NewWriter(w io.Writer) *Writer { return &Writer{out: bufio.NewWriter(w)} }

var (
	// Spreadsheets keep words, and integers too short for scientific notation...
	kept = lazyregexp.New(`^(?:\pL|(?:0|[1-9]\d{0,10})?$)`)
	// ...except for the words that they take for a truth value or a date.
	converted = lazyregexp.New(`^(?i:true|false|(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)(?:r?uary|ch|il|e|y|ust|t|t?ember|ober)?[-\d ./,]+)$`)
	// A spreadsheet set to another delimiter may begin a cell in the middle of the text.
	innerFormula = lazyregexp.New(`([;\t\r\n])([ "]*[-=+@])`)
)

// Text appends a cell of text. What a spreadsheet would run as a formula or alter, such as
// =A1, 007 or 1-2, gets a leading apostrophe.
func (w *Writer) Text(s string) {
	if !w.Verbatim && (!kept().MatchString(s) || converted().MatchString(s)) {
		s = "'" + s
	}
	if strings.ContainsAny(s, ",;\t\r\n\"") {
		if !w.Verbatim {
			s = innerFormula().ReplaceAllString(s, "$1'$2")
		}
		s = `"` + strings.ReplaceAll(s, `"`, `""`) + `"`
	}
	w.cell(s)
}

// Number appends the cell v / 10^decimals.
func (w *Writer) Number(v int64, decimals int) { w.cell(FormatNumber(v, decimals)) }

func (w *Writer) cell(s string) {
	if w.inRow {
		w.out.WriteByte(',')
	}
	w.out.WriteString(s)
	w.inRow = true
}

// EndRow ends the current row.
func (w *Writer) EndRow() {
	w.out.WriteByte('\n')
	w.inRow = false
}

// Flush writes what is buffered and returns the first error of any write.
func (w *Writer) Flush() error { return w.out.Flush() }
