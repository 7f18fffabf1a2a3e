package doctor

import (
	"fmt"
	"strings"

	"github.com/tae/tae/internal/node/admin"
)

// A Fault is equal in the findings of keysets that have the same trouble. It has no keyset, no figure,
// and no reason in a node's words, since those differ from keyset to keyset.
type Fault struct {
	Kind  string // for comparison only
	Peers string // the nodes or clients that the finding names
}

// variant returns a check whose findings are of another Fault than those with other facts. A finding needs
// that if its format alone does not say what is wrong, and the console shows it.
func (c keysetCheck) variant(facts ...any) keysetCheck {
	c.fault.Kind += fmt.Sprintln(facts...)
	return c
}

// naming returns a check whose findings are about these nodes or clients.
func (c keysetCheck) naming(peers ...string) keysetCheck {
	c.fault.Peers = strings.Join(peers, ", ")
	return c
}

// mark states the keyset and the fault of the last finding, whose text has this format.
func (c keysetCheck) mark(format string) {
	f := c.r.last()
	f.Keyset = c.keyset
	f.Fault = c.fault
	f.Fault.Kind += format
}

func reportersOf(stores []admin.StoreName) (reporters []string) {
	for _, s := range stores {
		reporters = append(reporters, s.Reporter)
	}
	return reporters
}
