package diagnosis

import (
	"cmp"
	"maps"
	"slices"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
)

// A Change is a reshare or a refresh of one keyset.
type Change struct {
	// Before is the newest epoch. A new member has only the name and the ID.
	Before admin.KeysetInfo
	After  admin.KeysetInfo
	// Newcomers are the members that join. A new member knows that only of itself.
	Newcomers []string
	// DisabledBy are the members that have disabled the keyset, as a scheduled deletion does.
	DisabledBy []string
	// Running is the attempt at this change that the node has already joined, or nil.
	Running *admin.KeysetInfo
}

// Serving returns the remaining members that will not have disabled the keyset. New members see to that themselves.
func (c Change) Serving() []string {
	return Without(Without(c.After.Members, c.Newcomers), c.DisabledBy)
}

// WeakensSuspension reports whether a lower threshold makes those enough to decrypt a keyset that others have disabled.
// It does not ask whether the keyset decrypts now, since a member that is stopped may have disabled it too.
func (c Change) WeakensSuspension() bool {
	return len(c.DisabledBy) > 0 && c.After.T < c.Before.T && len(c.Serving()) >= c.After.T
}

// SuspensionInDoubt reports whether only other members say that the keyset is disabled, and so few that
// they may be faulty, or restored from before it was enabled.
func (c Change) SuspensionInDoubt() bool {
	return !c.Before.Disabled && len(c.DisabledBy) < c.Before.T
}

// Without returns the names that are not among the others.
func Without(names, others []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(others, name) })
}

// SameHolders reports whether two entries have the same threshold and members, in any order.
func SameHolders(a, b admin.KeysetInfo) bool {
	return a.T == b.T && len(a.Members) == len(b.Members) && len(Without(a.Members, b.Members)) == 0
}

// A Resharing is what one command does to a node's keysets.
type Resharing struct {
	Changes []Change
	// A pattern leaves out the rest.
	Done      []admin.KeysetInfo // they have the requested members and threshold
	Suspended []Change           // see WeakensSuspension
	TAE1      []string
}

// Leavers returns the nodes that leave some keyset.
func (r Resharing) Leavers() (nodes []string) {
	for _, c := range r.Changes {
		nodes = append(nodes, Without(c.Before.Members, c.After.Members)...)
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// Keysets returns the newest epoch of each keyset of which this node has keys, sorted by name.
func (d Diagnosis) Keysets() []admin.KeysetInfo {
	return slices.SortedFunc(maps.Values(d.newest), func(a, b admin.KeysetInfo) int { return cmp.Compare(a.Name, b.Name) })
}

// change takes the present members and threshold where to has none.
func (d Diagnosis) change(k admin.KeysetInfo, to admin.NewSharing) Change {
	c := Change{Before: k, After: k}
	if len(to.Members) > 0 {
		c.After.Members, c.After.N = to.Members, len(to.Members)
	}
	c.After.T = cmp.Or(to.Threshold, k.T)
	c.Newcomers = Without(c.After.Members, k.Members)
	c.DisabledBy = d.Members(&k).With(serving.Disabled)
	return c
}

// ReshareNamed is for a command that names its keyset, and so leaves nothing out.
func (d Diagnosis) ReshareNamed(name string, to admin.NewSharing) (r Resharing) {
	for _, k := range d.newest {
		if k.Name == name && k.Suite == protocol.SuiteTAE3.String() {
			r.Changes = append(r.Changes, d.change(k, to))
		}
	}
	return r
}

// ReshareMatching is for a pattern. It takes the zero value of to for a refresh, and passes over missed deletions.
func (d Diagnosis) ReshareMatching(matches func(name string) bool, to admin.NewSharing) (r Resharing) {
	deleted := d.MissedDeletions()
	for _, k := range d.Keysets() {
		if _, gone := deleted[k.Name]; gone || !matches(k.Name) {
			continue
		}
		c := d.change(k, to)
		running := slices.IndexFunc(d.epochs[k.ID], func(e admin.KeysetInfo) bool {
			return e.Kind.Generating() && e.Epoch == k.Epoch && SameHolders(e, c.After)
		})
		switch {
		case len(to.Members) > 0 && SameHolders(k, c.After) && k.Kind == keystate.Active: // a restored node may be behind
			r.Done = append(r.Done, k)
		case k.Suite != protocol.SuiteTAE3.String():
			r.TAE1 = append(r.TAE1, k.Name)
		case running >= 0:
			c.Running = &d.epochs[k.ID][running]
			r.Changes = append(r.Changes, c)
		case c.WeakensSuspension():
			r.Suspended = append(r.Suspended, c)
		default:
			r.Changes = append(r.Changes, c)
		}
	}
	return r
}

// ReshareProposed is for an operator who approves these proposals. It passes over new keysets and epochs.
func (d Diagnosis) ReshareProposed(proposals []admin.KeysetInfo) (r Resharing) {
	for _, p := range proposals {
		k, held := d.newest[p.ID]
		switch {
		case p.Kind != keystate.Proposed || p.Suite != protocol.SuiteTAE3.String():
		case held && p.Epoch == k.Epoch:
			r.Changes = append(r.Changes, d.change(k, admin.NewSharing{Members: p.Members, Threshold: p.T}))
		case !held && p.ChangesHolders:
			p.Kind = keystate.Active
			r.Changes = append(r.Changes, Change{Before: admin.KeysetInfo{Name: p.Name, ID: p.ID}, After: p, Newcomers: []string{d.self.Node}})
		}
	}
	return r
}

// KeysetsAfter is Keysets once the changes, and the reshares that this node has joined before, are complete.
func (d Diagnosis) KeysetsAfter(changes []Change) []admin.KeysetInfo {
	d.newest = maps.Clone(d.newest)
	for _, e := range d.own {
		if k, held := d.newest[e.ID]; held && e.Kind.Generating() {
			k.Members, k.N, k.T = e.Members, e.N, e.T
			d.newest[e.ID] = k
		}
	}
	for _, c := range changes {
		d.newest[c.After.ID] = c.After
	}
	return d.Keysets()
}
