// Package memberstates is the table of member states on which every view of a cluster must
// agree: readiness, the console, status, the margin, Client.Check and the doctors. Most of these
// are private to a program, so each runs the table from its own package.
//
// The keyset has the members n1, n2 and n3, and threshold 2. n1 serves it, n2 serves it or is
// down, and the table varies what n3 reports.
package memberstates

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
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
	faulty  bool // the doctors fail, and name the member
}

var (
	active  = entry{state: keystate.Active}
	retired = entry{epoch: -1, state: keystate.Retired}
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
	{name: "down", down: true, faulty: true},
	{name: "earlier epoch", entries: []entry{{epoch: -1, state: keystate.Active}, {state: keystate.AwaitSignatures}}},
	{name: "earlier attempt", entries: []entry{{attempt: -1, state: keystate.Active}}},
	{name: "starting", entries: []entry{{state: keystate.Starting, detail: ": checking with the other members"}}},
	{name: "disabled", entries: []entry{retired, {state: keystate.Disabled}}},
	{name: "disabled with a stale epoch", entries: []entry{{epoch: -1, state: keystate.NotServed, detail: ": n1 has destroyed it"}, {state: keystate.Disabled}}},
	{name: "left", entries: []entry{{epoch: -1, state: keystate.NotServed, detail: ": replaced"}, {state: keystate.Left}}},
	{name: "state of a later version", entries: []entry{{state: keystate.Unknown}}},
}

// misleading takes the place of every reason and note, and must change no decision.
const misleading = "active; disabled: damaged, not served, left"

// A Case is one state of the cluster.
type Case struct {
	SecondDown, ThirdDown bool
	Faulty                bool // the doctors must fail, and name n3

	entries  []entry
	reworded bool
}

// Run checks a view against the table. quorum reports whether the view finds that enough members
// serve the keyset.
func Run(t *testing.T, quorum func(Case) bool) {
	t.Helper()
	for _, r := range table {
		for _, secondDown := range []bool{false, true} {
			name := r.name
			if secondDown {
				name += ", n2 down"
			}
			want := r.serves || !secondDown
			for _, reworded := range []bool{false, true} {
				c := Case{SecondDown: secondDown, ThirdDown: r.down, Faulty: r.faulty, entries: r.entries, reworded: reworded}
				if got := quorum(c); got != want {
					t.Errorf("%q, reworded %v: got quorum %v, want %v", name, reworded, got, want)
				}
			}
		}
	}
}

// Third returns what n3 reports while n1 reports served.
func (c Case) Third(served protocol.KeysetStatus) (list []protocol.KeysetStatus) {
	for _, e := range c.entries {
		k := served
		k.Epoch = uint16(int(k.Epoch) + e.epoch)
		k.Attempt = uint16(int(k.Attempt) + e.attempt)
		k.State = e.state.String() + e.detail
		if c.reworded {
			k.State = e.state.String() + "; " + misleading
		}
		if e.state == keystate.Damaged {
			k.Suite, k.N, k.T = 0, 0, 0
		}
		list = append(list, k)
	}
	return list
}

var served = protocol.KeysetStatus{ID: protocol.KeysetID{1}, Name: "orders", Suite: protocol.SuiteTAE1, N: 3, T: 2,
	Epoch: 2, Attempt: 2, State: keystate.Active.String()}

// Statuses returns the cluster as a client sees it.
func (c Case) Statuses() (nodes []client.NodeStatus) {
	down := []bool{false, c.SecondDown, c.ThirdDown}
	for i, list := range [][]protocol.KeysetStatus{{served}, {served}, c.Third(served)} {
		n := client.NodeStatus{NodeResult: client.NodeResult{Index: i + 1, Name: fmt.Sprint("n", i+1)}}
		if down[i] {
			n.Err = errors.New("unreachable")
			list = nil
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
	own.Keysets[0].Members = []string{"n1", "n2", "n3"}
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
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(data, to); err != nil {
		t.Fatal(err)
	}
}
