package keysets

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/protocol"
)

// Plan returns this node's next step towards a keyset with exactly the terms of k. It changes
// nothing. A proposal is named by its digest, so that Approve accepts no other in its place.
func (m *Manager) Plan(k admin.NewKeyset) (admin.Plan, error) {
	want, err := m.termsOf(k)
	if err != nil {
		return admin.Plan{}, err
	}
	if m.roster.OwnIndex(want) == 0 {
		return admin.Plan{}, refusal("%s is not among the members; run the command on a member", m.roster.Name(m.roster.Self))
	}
	var own, proposed []Status
	for _, s := range m.SelectNamed(map[string]bool{k.Name: true}) {
		switch {
		case s.Kind.Aborted():
		case s.Kind == keystate.Proposed:
			proposed = append(proposed, s)
		default:
			own = append(own, s)
		}
	}
	switch {
	case len(own) > 0: // whatever is proposed besides is no business of a creation
		return planExisting(m.roster, want, own)
	case len(proposed) > 0:
		return planApproval(m.roster, want, proposed)
	}
	first := firstMember(m.roster, want)
	if first == m.roster.Self {
		return admin.Plan{Step: admin.StepPropose, Proposer: m.roster.Name(first)}, nil
	}
	return admin.Plan{Step: admin.StepAwaitProposal, Proposer: m.roster.Name(first)}, nil
}

// firstMember returns the place of the member that comes first in the cluster file. Operators
// who list the members in different orders thus agree on who proposes.
func firstMember(nodes peer.Roster, t *protocol.Terms) int {
	for _, place := range nodes.Places() {
		if slices.Contains(t.Members, [32]byte(nodes.Node(place).Key)) {
			return place
		}
	}
	return nodes.Self // unreachable, since this node is a member
}

// generating are the states of a key generation that is under way.
var generating = []keystate.State{keystate.AwaitCommits, keystate.AwaitReveals, keystate.AwaitChecks, keystate.AwaitSignatures, keystate.AwaitKeys}

// planExisting judges the epochs and attempts that this node has joined, sorted as by Snapshot.
func planExisting(nodes peer.Roster, want *protocol.Terms, own []Status) (admin.Plan, error) {
	current := own[len(own)-1]
	step := admin.StepAwaitMembers
	for _, s := range own {
		if s.Newest {
			current = s
			step = admin.StepNone
		}
	}
	usable := current.Serving || current.Kind == keystate.Starting
	creating := slices.Contains(generating, current.Kind) && isCreation(current.terms)
	if !usable && !creating {
		return admin.Plan{}, nameTaken("keyset %s exists, but its state on this node is: %s", want.Name, current.State)
	}
	if d := compareTerms(nodes, current.terms, want); len(d) > 0 {
		return admin.Plan{}, nameTaken("keyset %s exists with other terms:%v", want.Name, d)
	}
	return admin.Plan{Step: step, Keyset: &current.KeysetInfo}, nil
}

// planApproval allows one proposal only. Members that chose different ones would wait forever.
func planApproval(nodes peer.Roster, want *protocol.Terms, proposed []Status) (admin.Plan, error) {
	for _, p := range proposed {
		d := compareTerms(nodes, p.terms, want)
		if !isCreation(p.terms) {
			d.Compare("proposal", "a change to an existing keyset", "a new keyset")
		}
		if len(d) > 0 {
			return admin.Plan{}, nameTaken("%s proposes keyset %s with other terms, which `tae-node keyset abort %[2]s` rejects:%v", p.Proposer, want.Name, d)
		}
		if p.Keyset != proposed[0].Keyset {
			return admin.Plan{}, nameTaken("several keysets named %s are proposed; run `tae-node keyset abort %[1]s` on every member, then try again", want.Name)
		}
	}
	return admin.Plan{Step: admin.StepApprove, Keyset: &proposed[len(proposed)-1].KeysetInfo}, nil
}

// isCreation reports whether terms are those of a keyset's first keys. Every reshare and
// replacement raises the version, and every rotation the epoch.
func isCreation(t *protocol.Terms) bool { return t.Version == 1 && t.Epoch == 1 }

// compareTerms compares all terms but the keyset's random ID, its counters, and the order of
// the members, which gives none of them an advantage.
func compareTerms(nodes peer.Roster, found, want *protocol.Terms) (d config.Differences) {
	d.Compare("threshold", strconv.Itoa(found.T), strconv.Itoa(want.T))
	d.Compare("members", sortedMembers(nodes, found), sortedMembers(nodes, want))
	d.Compare("suite", found.Suite.String(), want.Suite.String())
	d.Compare("modes", fmt.Sprint(found.Modes.List()), fmt.Sprint(want.Modes.List()))
	d.Compare("layers", fmt.Sprint(found.Layers), fmt.Sprint(want.Layers))
	d.Compare("max-batch", fmt.Sprint(found.Limits.MaxBatch), fmt.Sprint(want.Limits.MaxBatch))
	d.Compare("objects per epoch", fmt.Sprint("2^", found.Limits.ObjectsLog2), fmt.Sprint("2^", want.Limits.ObjectsLog2))
	return d
}

func sortedMembers(nodes peer.Roster, t *protocol.Terms) string {
	var names []string
	for i := range t.Members {
		names = append(names, nodes.MemberName(t, i+1))
	}
	slices.Sort(names)
	return strings.Join(names, ",")
}

func nameTaken(format string, args ...any) error {
	return &admin.Error{Text: fmt.Sprintf(format, args...), Kind: admin.ErrNameTaken}
}
