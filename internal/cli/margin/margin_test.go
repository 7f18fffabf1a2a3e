package margin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/testing/memberstates"
)

// cluster returns the members of a 2 of 3 keyset. Each is given by its rights or its condition.
func cluster(members ...string) (nodes []client.NodeStatus) {
	for i, member := range members {
		n := client.NodeStatus{Keysets: []client.KeysetStatus{{Name: "k", ID: "1", N: 3, T: 2, Epoch: 1, State: "active"}}}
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
		if got := fmt.Sprint(All(cluster(members[:]...))["k"]); got != want {
			t.Errorf("%q: got %s, want %s", members, got, want)
		}
	}
}

func TestMemberStates(t *testing.T) {
	memberstates.Run(t, func(c memberstates.Case) bool {
		return All(c.Statuses())["orders"].Spare >= 0
	})
}
