package diagnosis

import (
	"slices"

	"github.com/tae/tae/internal/cluster/fullchecks"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
)

// A Suspension is a keyset that this node serves, and that other members have disabled or deleted.
type Suspension struct {
	Keyset    string
	By        []string
	Withdrawn bool // by t members
	Loss      Loss
	t         int
}

// A Loss says what fails with the members that still serve a keyset.
type Loss int

// The losses. Each includes the one before.
const (
	LosesNothing Loss = iota
	LosesWrites
	LosesReads
)

// Suspensions returns those of t members, and those of fewer for which all encryptions fail. It leaves
// deleted keysets to DeletedBy.
func (d Diagnosis) Suspensions(own *admin.NodeStatus) (list []Suspension) {
	for _, k := range own.Keysets {
		if k.Kind != keystate.Active || k.Disabled {
			continue
		}
		members := d.Members(&k)
		s := Suspension{Keyset: k.Name, t: k.T, By: members.With(serving.Disabled, serving.Deleted), Withdrawn: members.Withdrawn(k.T)}
		switch count := members.Count(serving.Serves); {
		case count < k.T:
			s.Loss = LosesReads
		case k.Suite == protocol.SuiteTAE1.String() && count < fullchecks.Compared(k.N, k.T):
			s.Loss = LosesWrites
		}
		matters := s.Withdrawn || members.Count(serving.Disabled) > 0 && s.Loss >= LosesWrites
		if matters && d.DeletedBy(k.ID) == nil {
			list = append(list, s)
		}
	}
	return list
}

// MayBeDeletion reports whether t members remain without those whose usage shows that they have only disabled the keyset.
func (s Suspension) MayBeDeletion(u *admin.Usage) bool {
	deleters := len(s.By)
	if u != nil {
		for _, m := range u.Members {
			if m.Disabled && !m.Deleting && slices.Contains(s.By, m.Name) {
				deleters--
			}
		}
	}
	return deleters >= s.t
}

// OnlyDisabled reports whether the usage of all members shows that none awaits the keyset's deletion, which
// `keyset enable` would cancel.
func OnlyDisabled(u *admin.Usage) bool {
	return u != nil && !slices.ContainsFunc(u.Members, func(m admin.MemberUsage) bool {
		return m.Error != "" || m.Deleting
	})
}

// PartlyDeleted returns, by name, the members that have deleted a keyset, if they are fewer than t, and if
// t members still serve it, or this node has disabled it and is not deleting it.
func (d Diagnosis) PartlyDeleted() map[string][]string {
	deleters := map[string][]string{}
	for id, epochs := range d.epochs {
		k, held := d.newest[id]
		if !held {
			k = epochs[len(epochs)-1]
		}
		members := d.Members(&k)
		deleted := members.With(serving.Deleted)
		// Another member that has disabled it may be awaiting its deletion.
		kept := members.Count(serving.Serves) >= k.T || held && k.Disabled
		if len(deleted) > 0 && len(deleted) < k.T && kept && !k.Deletion.Proceeds() {
			deleters[k.Name] = deleted
		}
	}
	return deleters
}
