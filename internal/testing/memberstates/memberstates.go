// Package memberstates is the table of member states on which every view of a cluster must
// agree: readiness, the console, status, the margin, Client.Check and the doctors. Most of these
// are private to a program, so each runs the table from its own package.
//
// The keyset has threshold 2, and n1 serves it. With three members, n2 serves it or is down, and the
// table varies what n3 reports. With four, one to three have disabled or deleted it, and the rest may be down.
package memberstates

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/protocol"
)

// An entry is a line of a status. Its epoch and attempt are relative to those that n1 serves.
type entry struct {
	epoch, attempt int
	state          keystate.State
	detail         string // ": " and a reason, or "; " and a note
}

type row struct {
	name    string
	down    bool
	entries []entry
	serves  bool
	deleted bool
	faulty  bool // the doctors fail, and name the member
}

var (
	active  = entry{state: keystate.Active}
	retired = entry{epoch: -1, state: keystate.Retired}

	up   = row{name: "active", entries: []entry{active}, serves: true}
	down = row{name: "down", down: true, faulty: true}
)

var table = []row{
	{name: "active", entries: []entry{retired, active}, serves: true},
	{name: "active with a note", entries: []entry{{state: keystate.Active, detail: "; 3 more epochs are possible"}}, serves: true},
	{name: "next epoch begun", entries: []entry{active, {epoch: 1, state: keystate.AwaitCommits}}, serves: true},
	{name: "earlier epoch damaged", entries: []entry{{epoch: -1, state: keystate.Damaged, detail: ": bad file"}, active}, serves: true},
	{name: "later epoch damaged", entries: []entry{active, {epoch: 1, state: keystate.Damaged, detail: ": bad file"}}, faulty: true},
	{name: "later attempt damaged", entries: []entry{active, {attempt: 1, state: keystate.Damaged, detail: ": bad file"}}, faulty: true},
	{name: "damaged", entries: []entry{{state: keystate.Damaged, detail: ": bad file"}}, faulty: true},
	{name: "not served", entries: []entry{retired, {state: keystate.NotServed, detail: ": this node cannot write its audit log"}}, faulty: true},
	{name: "without the keyset", faulty: true},
	down,
	{name: "earlier epoch", entries: []entry{{epoch: -1, state: keystate.Active}, {state: keystate.AwaitSignatures}}},
	{name: "earlier attempt", entries: []entry{{attempt: -1, state: keystate.Active}}},
	{name: "starting", entries: []entry{{state: keystate.Starting, detail: ": checking with the other members"}}},
	{name: "disabled", entries: []entry{retired, {state: keystate.Disabled}}},
	{name: "disabled with a stale epoch", entries: []entry{{epoch: -1, state: keystate.NotServed, detail: ": n1 has destroyed it"}, {state: keystate.Disabled}}},
	{name: "left", entries: []entry{{epoch: -1, state: keystate.NotServed, detail: ": replaced"}, {state: keystate.Left}}},
	{name: "state of a later version", entries: []entry{{state: keystate.Unknown}}},
}

// withdrawals are the ways in which a member can have disabled or deleted the keyset.
var withdrawals = []row{
	{name: "disabled", entries: []entry{retired, {state: keystate.Disabled}}},
	{name: "deleted", entries: []entry{{epoch: -1, state: keystate.Destroyed}, {state: keystate.DestroyedHere}}, deleted: true},
	{name: "deleted with a proposal", entries: []entry{{state: keystate.DestroyedHere}, {epoch: 1, state: keystate.Proposed}}, deleted: true},
	{name: "only the name", entries: []entry{{state: keystate.Deleted}}, deleted: true},
}

// misleading takes the place of every reason and note, and must change no decision.
const misleading = "active; disabled: damaged, not served, left"

// A Case is one state of the cluster.
type Case struct {
	Faulty    bool // the doctors must fail, and name the last member
	Quorum    bool // t members serve the keyset
	Withdrawn bool // t members have disabled or deleted it
	Deleted   bool // t members have deleted it

	members  []row
	reworded bool
}

func caseOf(others ...row) Case {
	c := Case{members: append([]row{up}, others...), Faulty: others[len(others)-1].faulty}
	two := func(match func(row) bool) bool {
		return len(c.members)-len(slices.DeleteFunc(slices.Clone(c.members), match)) >= 2
	}
	c.Quorum = two(func(r row) bool { return r.serves })
	c.Withdrawn = two(func(r row) bool { return r.deleted || r.name == "disabled" })
	c.Deleted = two(func(r row) bool { return r.deleted })
	return c
}

// cases returns the states of a cluster of three or four members.
func cases(members int) (list []Case) {
	if members == 3 {
		for _, third := range table {
			list = append(list, caseOf(up, third), caseOf(down, third))
		}
		return list
	}
	choices := append(slices.Clone(withdrawals), up, down)
	for i, second := range withdrawals {
		for j, third := range choices[i:] {
			for _, fourth := range choices[i+j:] {
				list = append(list, caseOf(second, third, fourth))
			}
		}
	}
	return list
}

func (c Case) String() (text string) {
	for i, r := range c.members {
		text += fmt.Sprintf("n%d %s, ", i+1, r.name)
	}
	return fmt.Sprint(text, "reworded ", c.reworded)
}

// Run checks a view against the table. calm reports whether the view finds no outage, as it must
// if the keyset has a quorum or is withdrawn.
func Run(t *testing.T, calm func(Case) bool) {
	t.Helper()
	RunWith(t, 3, calm)
	RunWith(t, 4, calm)
}

// RunWith is the part of Run with three or with four members, for a view that needs a real cluster.
func RunWith(t *testing.T, members int, calm func(Case) bool) {
	t.Helper()
	Each(members, func(c Case) {
		if got, want := calm(c), c.Quorum || c.Withdrawn; got != want {
			t.Errorf("%v: got calm %v, want %v", c, got, want)
		}
	})
}

// Each passes on the cases of RunWith, for a view that says nothing about outages.
func Each(members int, check func(Case)) {
	for _, c := range cases(members) {
		check(c)
		c.reworded = true
		check(c)
	}
}

// Report returns what a member, counted from 1, reports while n1 reports served.
func (c Case) Report(member int, served protocol.KeysetStatus) (list []protocol.KeysetStatus, responds bool) {
	for _, e := range c.members[member-1].entries {
		k := served
		k.Epoch = uint16(int(k.Epoch) + e.epoch)
		k.Attempt = uint16(int(k.Attempt) + e.attempt)
		k.State = e.state.String() + e.detail
		if c.reworded && member > 1 {
			k.State = e.state.String() + "; " + misleading
		}
		if e.state == keystate.Damaged {
			k.Suite, k.N, k.T = 0, 0, 0
		}
		if e.state == keystate.Deleted {
			k = protocol.KeysetStatus{ID: k.ID, Name: k.Name, State: k.State}
		}
		list = append(list, k)
	}
	return list, !c.members[member-1].down
}

// Statuses returns the cluster as a client sees it.
func (c Case) Statuses() (nodes []client.NodeStatus) {
	served := protocol.KeysetStatus{ID: protocol.KeysetID{1}, Name: "orders", Suite: protocol.SuiteTAE1, N: uint8(len(c.members)), T: 2, Epoch: 2, Attempt: 2}
	for i := range c.members {
		n := client.NodeStatus{NodeResult: client.NodeResult{Index: i + 1, Name: fmt.Sprint("n", i+1)}}
		list, responds := c.Report(n.Index, served)
		if !responds {
			n.Err = errors.New("unreachable")
		}
		for _, k := range list {
			n.Keysets = append(n.Keysets, client.KeysetStatus{Name: k.Name, ID: k.ID.String(), Suite: k.Suite.String(),
				N: int(k.N), T: int(k.T), Epoch: int(k.Epoch), Attempt: int(k.Attempt), State: k.State})
		}
		nodes = append(nodes, n)
	}
	return nodes
}

// AtFirst returns the cluster as the administration socket of n1 shows it.
func (c Case) AtFirst(t *testing.T) (own *admin.NodeStatus, others []admin.NodeAnswer) {
	t.Helper()
	nodes := c.Statuses()
	own = &admin.NodeStatus{Node: nodes[0].Name}
	throughJSON(t, nodes[0].Keysets, &own.Keysets)
	own.Keysets[0].Members = []string{"n1", "n2", "n3", "n4"}[:len(nodes)]
	for _, n := range nodes[1:] {
		answer := admin.NodeAnswer{Name: n.Name, Index: n.Index}
		if n.Err != nil {
			answer.Error = n.Err.Error()
		}
		throughJSON(t, n.Keysets, &answer.Keysets)
		others = append(others, answer)
	}
	return own, others
}

// throughJSON fills the fields of the same names, and so parses the states as the socket's client does.
func throughJSON[T any](t *testing.T, from []client.KeysetStatus, to *[]T) {
	t.Helper()
	data, err := json.Marshal(from)
	must.Succeed(t, err)
	must.Succeed(t, json.Unmarshal(data, to))
}
