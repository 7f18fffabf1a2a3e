package audit

import "time"

// MaxLineBytes is the limit on a line with its line end.
const MaxLineBytes = maxLine

// A Link is what ties a line into the chain. If the line is malformed, only Hash is set.
type Link struct {
	Seq        uint64
	Time       time.Time
	Prev, Hash string
}

// LinkOf reads a line without its line end.
func LinkOf(b []byte) Link {
	link := linkOf(b)
	link.Hash = hashLine(b)
	return link
}

func linkOf(b []byte) Link {
	line, err := parse(b)
	if err != nil {
		return Link{}
	}
	return Link{Seq: line.Seq, Time: parseTime(line.Time), Prev: line.Prev}
}

// FileNumber returns the number of a file that a node has named, or else 0.
func FileNumber(name string) int { return ownNumber(name) }

// FileName returns the name that a node gives to the file with a number.
func FileName(number int) string { return fileName("", number) }
