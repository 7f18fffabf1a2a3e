package column

import "fmt"

// A plaintextCheck compares the cells with the column that has the plaintext's name.
type plaintextCheck struct {
	field     *field
	column    *plaintextColumn // nil if there is none
	differing int64            // rows
}

func (p *plaintextCheck) readable() bool { return p.column != nil && !p.column.Denied }

// compare takes a row's plaintext, and the value of its cell.
func (p *plaintextCheck) compare(stored any, value []byte) {
	if stored == nil && p.field.state == encrypted { // nobody has written to the new column
		return
	}
	encoded, err := p.column.encode(stored)
	if err != nil || compareValues(encoded, value) != 0 {
		p.differing++
	}
}

// warning returns "" if the migration is finished and the plaintext has not returned.
func (p *plaintextCheck) warning() string {
	count := "this role may not read it"
	if p.readable() {
		count = fmt.Sprint("rows in which it differs from the cell: ", p.differing)
	}

	switch finished := p.field.state == encrypted; {
	case finished && p.column == nil:
		return ""
	case finished:
		return "was dropped, but a new column has taken its name, and queries ignore that (" + count + "); " +
			"stop what writes to it, write any newer values to the cells, and then rename or drop it"
	case p.column == nil:
		return plaintextMissing
	}
	return "still exists, so the migration is unfinished (" + count + "); to finish it, encrypt the column with Migration.DropPlaintext"
}
