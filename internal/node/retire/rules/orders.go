package rules

import "slices"

// Orders says which members want a deletion whose wait has passed (docs/spec/orders.md). t destroy
// statements end a keyset, and a deletion leaves no archive. So no node may go first with fewer than
// Needed orders.
type Orders struct {
	Needed  int
	Ordered []string // the members whose wait runs, or that have deleted the keyset
	Lacking []string // those that have responded without either
}

// A Verdict is what the orders mean for the wait.
type Verdict uint8

// The verdicts.
const (
	TooFew Verdict = iota
	Late           // enough, but an operator has had no time to cancel
	Enough
)

// Judge takes the members that were found without an order since the wait has passed. One that was
// only silent is not among them, so an outage costs no second wait.
func (o Orders) Judge(lacked []string) Verdict {
	timely := slices.DeleteFunc(slices.Clone(o.Ordered), func(member string) bool { return slices.Contains(lacked, member) })
	switch {
	case len(timely) >= o.Needed:
		return Enough
	case len(o.Ordered) >= o.Needed:
		return Late
	}
	return TooFew
}
