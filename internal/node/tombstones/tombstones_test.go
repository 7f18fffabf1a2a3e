package tombstones

import (
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/protocol"
)

var two = Names{"tenant-1": {1}, "tenant-2": {2}}

// testdata/v1.json never changes.
func TestFrozenRecord(t *testing.T) {
	frozen, err := os.ReadFile("testdata/v1.json")
	if err != nil {
		t.Fatal(err)
	}
	if r, err := Parse(string(frozen)); err != nil || !maps.Equal(r.Names(), two) {
		t.Errorf("got %v, %v", r.Names(), err)
	}
	if got := new(Record).With(Names{"tenant-2": {2}}).With(two).Text(); got != string(frozen) {
		t.Errorf("encoded as %s", got)
	}
}

func TestInvalidRecords(t *testing.T) {
	valid := Record{}.With(two).Text()
	for _, text := range []string{valid[1:], strings.Replace(valid, `":1`, `":2`, 1), strings.Replace(valid, "tenant", "Tenant", 1), strings.Replace(valid, "0100", "01", 1)} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), File) {
			t.Errorf("%s: got %v", text, err)
		}
	}
}

func FuzzRecord(f *testing.F) {
	f.Add(Record{}.With(two).Text())
	f.Fuzz(func(t *testing.T, text string) {
		r, err := Parse(text)
		if err != nil {
			return
		}
		if again, err := Parse(r.Text()); err != nil || !maps.Equal(again.Names(), r.Names()) {
			t.Errorf("%v became %v, %v", r.Names(), again.Names(), err)
		}
	})
}

func TestReported(t *testing.T) {
	status := func(states ...keystate.State) *protocol.NodeStatus {
		s := new(protocol.NodeStatus)
		for _, state := range states {
			s.Keysets = append(s.Keysets, protocol.KeysetStatus{ID: protocol.KeysetID{1}, Name: "tenant-1", State: state.String()})
		}
		return s
	}
	deleted := status(keystate.Destroyed, keystate.DestroyedHere)
	for name, c := range map[string]struct {
		statuses []*protocol.NodeStatus
		want     int
	}{
		"t nodes":                 {[]*protocol.NodeStatus{deleted, status(keystate.Deleted)}, 1},
		"one node, in many rows":  {[]*protocol.NodeStatus{deleted, status()}, 0},
		"only an epoch destroyed": {[]*protocol.NodeStatus{deleted, status(keystate.Destroyed, keystate.Active)}, 0},
		"an aborted creation":     {[]*protocol.NodeStatus{deleted, status(keystate.Abandoned)}, 0},
	} {
		if got := Reported(c.statuses, 2); len(got) != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
