package doctor

import (
	"fmt"
	"strings"

	"github.com/tae/tae/internal/node/admin"
)

// A Fault is equal in the findings of keysets that have the same trouble. It has no keyset, no figure,
// and no reason in a node's words, since those differ from keyset to keyset.
type Fault struct {
	Kind    string // for comparison only
	Details string // likewise; what changes the remedy within a kind
	Peers   string // the nodes or clients that the finding names
}

// A faultCheck adds warnings and failures of one Fault to a report.
type faultCheck struct {
	keysetCheck
	Fault
}

// fault names what is wrong with the keyset. Only then can a check warn or fail.
func (c keysetCheck) fault(kind string, details ...any) faultCheck {
	return faultCheck{c, Fault{Kind: kind, Details: fmt.Sprintln(details...)}}
}

// naming returns a check whose findings are about these nodes or clients.
func (c faultCheck) naming(peers ...string) faultCheck {
	c.Peers = strings.Join(peers, ", ")
	return c
}

// inform adds a finding that is in order, but that the operator must know of.
func (c faultCheck) inform(format string, args ...any) {
	c.r.ok(c.check, format, args...)
	c.mark()
}

func (c faultCheck) warn(remedy, format string, args ...any) {
	c.r.warn(c.check, remedy, format, args...)
	c.mark()
}

func (c faultCheck) fail(remedy, format string, args ...any) {
	c.r.fail(c.check, remedy, format, args...)
	c.mark()
}

func (c faultCheck) mark() {
	f := c.r.last()
	f.Keyset = c.keyset
	f.Fault = c.Fault
}

func reportersOf(stores []admin.StoreName) (reporters []string) {
	for _, s := range stores {
		reporters = append(reporters, s.Reporter)
	}
	return reporters
}
