package operator

import (
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

func TestWaits(t *testing.T) {
	status := &admin.NodeStatus{Peers: []admin.PeerInfo{{Name: "n2", Connected: true}, {Name: "n3"}, {Name: "n4", Blocked: true}}}
	waiting := func(name string, kind keystate.State, member, problem string) admin.KeysetInfo {
		return admin.KeysetInfo{Name: name, Kind: kind, State: kind.String(), Missing: []string{member}, Problems: map[string]string{member: problem}}
	}
	got := Waits(status, []admin.KeysetInfo{
		waiting("a", keystate.AwaitCommits, "n2", ""),
		waiting("b", keystate.AwaitCommits, "n2", "not serving: "+admin.NotAutomatic+"a limit is reached"),
		waiting("c", keystate.AwaitCommits, "n3", "connection refused"),
		waiting("d", keystate.AwaitReveals, "n3", ""),
		waiting("e", keystate.AwaitCommits, "n4", ""),
		waiting("f", keystate.AwaitSignatures, "n2", ""),
		waiting("g", keystate.DestroyedHere, "n3", ""),
		{Name: "h", Kind: keystate.Proposed, NotAutomatic: "a limit is reached"},
		{Name: "i", Kind: keystate.Proposed},
	})
	want := []string{
		"keyset b: n2 needs its operator's approval, since a limit is reached",
		"keyset a: n2 needs its operator's approval; ",
		"keyset c, d: n3 is unreachable",
		"keyset e: n4 is blocked",
		"keyset h: this node needs your approval, since a limit is reached",
		"keyset f: waiting for signatures of n2",
	}
	if len(got) != len(want) {
		t.Fatalf("got %q", got)
	}
	for i := range want {
		if !strings.HasPrefix(got[i], want[i]) {
			t.Errorf("got %q, want %q", got[i], want[i])
		}
	}
}
