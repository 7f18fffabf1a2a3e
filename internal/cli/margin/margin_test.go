package margin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/sdk/inner"
	"github.com/tae/tae/internal/testing/memberstates"
)

// cluster returns the members of a 2 of 3 keyset. Each is given by its rights or its condition.
func cluster(members ...string) (nodes []client.NodeStatus) {
	for i, member := range members {
		n := client.NodeStatus{Keysets: []client.KeysetStatus{{Name: "k", ID: "1", Suite: "tae1", N: 3, T: 2, Epoch: 1, State: "active"}}}
		switch n.Name = fmt.Sprint("n", i+1); member {
		case "down":
			n.Keysets = nil
		case "denied":
			n.Keysets[0].State = keystate.Denied.String()
		case "claims t=1":
			n.Keysets[0].T = 1
		case "old":
		default:
			n.Rights = map[string][]string{"k": strings.Fields(member)}
		}
		nodes = append(nodes, n)
	}
	return nodes
}

func TestMargin(t *testing.T) {
	const both = "encrypt decrypt"
	for members, want := range map[[3]string]string{
		{both, both, both}:                "{1 [] [] map[]}",
		{"encrypt", "encrypt", "encrypt"}: "{1 [] [] map[]}",
		{both, both, "encrypt"}:           "{0 [] [] map[n3:[decrypt]]}",
		{"decrypt", both, "encrypt"}:      "{0 [] [] map[n1:[encrypt] n3:[decrypt]]}",
		{"down", both, "encrypt"}:         "{-1 [decrypt] [] map[n3:[decrypt]]}",
		{both, "encrypt", "encrypt"}:      "{1 [] [decrypt] map[n2:[decrypt] n3:[decrypt]]}",
		{both, both, "denied"}:            "{0 [] [] map[n3:[encrypt decrypt]]}",
		{both, "old", "old"}:              "{1 [] [] map[]}",
		{"claims t=1", both, both}:        "{1 [] [] map[]}",
	} {
		m := All(cluster(members[:]...))["k"]
		if got := fmt.Sprintf("{%d %v %v %v}", m.Spare, m.Short, m.Revoked, m.Missing); got != want {
			t.Errorf("%q: got %s, want %s", members, got, want)
		}
	}
}

func TestWrites(t *testing.T) {
	const both = "encrypt decrypt"
	for _, c := range []struct {
		members   [3]string
		requiring int // the first members
		full      bool
		spare     int
		applies   bool
	}{
		{[3]string{both, both, both}, 0, false, 0, false},
		{[3]string{both, both, both}, 0, true, 0, true},
		{[3]string{both, both, "down"}, 0, true, -1, true},
		{[3]string{both, both, "decrypt"}, 0, true, -1, true},
		{[3]string{both, both, "old"}, 2, false, 0, true},
		{[3]string{both, both, "down"}, 1, false, -1, true},
		{[3]string{"decrypt", "decrypt", "down"}, 2, true, 0, false},
		{[3]string{both, "decrypt", "decrypt"}, 3, true, 0, false},
	} {
		nodes := cluster(c.members[:]...)
		for i := range c.requiring {
			inner.Of(&nodes[i]).RequiresFullChecks = map[string]bool{"1": true}
		}
		w := All(nodes)["k"].Writes
		spare, applies := w.Spare(c.full)
		if stopped := w.Obstacle(c.full) != ""; spare != c.spare || applies != c.applies || stopped != (c.spare < 0) {
			t.Errorf("%+v: got %d, %v and %q", c, spare, applies, w.Obstacle(c.full))
		}
	}
}

func TestMemberStates(t *testing.T) {
	memberstates.Run(t, func(c memberstates.Case) bool {
		m := All(c.Statuses())["orders"]
		if m.Withdrawn != c.Withdrawn {
			t.Errorf("%v: got withdrawn %v", c, m.Withdrawn)
		}
		return m.Spare >= 0 || m.Withdrawn
	})
}

func TestWithdrawnNames(t *testing.T) {
	entry := func(name, id string, state keystate.State, t int) client.NodeStatus {
		return client.NodeStatus{Keysets: []client.KeysetStatus{{Name: name, ID: id, N: 4, T: t, State: state.String()}}}
	}
	disabled, deleted := entry("k", "1", keystate.Disabled, 2), entry("k", "1", keystate.Deleted, 0)
	other := entry("erased", "2", keystate.Deleted, 0)
	for name, c := range map[string]struct {
		nodes []client.NodeStatus
		want  bool
	}{
		"t members":                  {[]client.NodeStatus{disabled, deleted}, true},
		"one that states t=1":        {[]client.NodeStatus{entry("k", "1", keystate.Disabled, 1)}, false},
		"two of three":               {[]client.NodeStatus{disabled, disabled, entry("k", "1", keystate.Active, 3)}, false},
		"the ID of an erased keyset": {[]client.NodeStatus{entry("k", "2", keystate.Disabled, 2), other, other}, false},
	} {
		if got := WithdrawnNames(c.nodes)["k"]; got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
