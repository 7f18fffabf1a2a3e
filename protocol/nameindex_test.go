package protocol

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

func servedAs(name string) *ServedKeyset {
	return &ServedKeyset{Active: &Epoch{Certificate: &Certificate{Terms: Terms{Name: name}}}}
}

func TestEveryServerKeepsItsNameIndex(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	choices := []*ServedKeyset{nil, {Damaged: "lost"}, servedAs("a"), servedAs("a"), servedAs("b")}
	servers := []*Server{new(Server)}
	for range 1000 {
		parent := servers[max(0, len(servers)-1-random.IntN(3))]
		servers = append(servers, parent.WithKeyset(KeysetID{byte(random.IntN(6))}, choices[random.IntN(len(choices))]))
	}
	sameIDs := func(got, want []KeysetID) bool {
		return len(got) == len(want) && !slices.ContainsFunc(want, func(id KeysetID) bool { return !slices.Contains(got, id) })
	}
	for i, s := range servers {
		if want := nameIndex(s.keysets); !maps.EqualFunc(s.byName, want, sameIDs) {
			t.Fatalf("server %d has the index %v, want %v", i, s.byName, want)
		}
	}
}

func TestNewKeysetDoesNotRebuildTheNameIndex(t *testing.T) {
	keysets := map[KeysetID]*ServedKeyset{}
	for i := range 250 {
		keysets[KeysetID{byte(i)}] = servedAs(fmt.Sprint("tenant-", i))
	}
	s := NewServer(1, nil, keysets)
	if count := testing.AllocsPerRun(3, func() { s.WithKeyset(KeysetID{255}, servedAs("new")) }); count > 50 {
		t.Errorf("adding one keyset to %d takes %v allocations", len(keysets), count)
	}
}
