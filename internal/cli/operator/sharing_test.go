package operator

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

func TestCheckSharing(t *testing.T) {
	status := &admin.NodeStatus{Node: "n1", Peers: []admin.PeerInfo{{Name: "n2"}, {Name: "n3"}}}
	for members, want := range map[string]string{"": "<nil>", "n3 n1": "<nil>", "n1": "does not fit", "n2 n3": "not among", "n1 n2 n2": "twice", "n1 n2 n9": "cluster add"} {
		if err := CheckSharing(status, admin.NewSharing{Members: strings.Fields(members), Threshold: 2}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %s", members, err, want)
		}
	}
}

func TestLacking(t *testing.T) {
	others := []admin.NodeAnswer{{Name: "n2", Keysets: []admin.KeysetState{{Name: "k", Kind: keystate.Active}}}}
	for own, want := range map[keystate.State]int{keystate.Active: 0, keystate.AwaitSignatures: 0, keystate.Proposed: 1, keystate.Left: 1, keystate.Damaged: 1} {
		if names, _ := Lacking([]admin.KeysetInfo{{Name: "k", Kind: own}}, others, func(string) bool { return true }); len(names) != want {
			t.Errorf("%v: got %q", own, names)
		}
	}
}
