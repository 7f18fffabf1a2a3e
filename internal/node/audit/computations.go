package audit

import (
	"fmt"
	"slices"
	"strings"
)

// maxReaders is how many clients a warning names.
const maxReaders = 10

// Computations sums up the entries that Query.Computation reports. The zero value is empty.
type Computations struct {
	entries int
	readers []string // quoted, since the log may come from a compromised node
	others  bool     // there are more readers
}

// Add counts an entry.
func (c *Computations) Add(l *Line) {
	c.entries++

	reader := fmt.Sprintf("%.80q", l.Client)
	switch {
	case slices.Contains(c.readers, reader):
	case len(c.readers) < maxReaders:
		c.readers = append(c.readers, reader)
	default:
		c.others = true
	}
}

// Warnings returns nil if there are no entries.
func (c *Computations) Warnings() []string {
	if c.entries == 0 {
		return nil
	}

	readers := strings.Join(slices.Sorted(slices.Values(c.readers)), ", ")
	if c.others {
		readers += " and others"
	}
	return []string{fmt.Sprintf("computations by %s match too, in %d entries that name no object and are not listed; "+
		"for their formulas and tables, search the files for compute-begin and compute-part", readers, c.entries)}
}
