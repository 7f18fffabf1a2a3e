package operator

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"testing"

	"github.com/tae/tae/internal/base/bulk"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// In each step, one more keyset gets its proposal.
func TestRenewalOfManyKeysetsGivesEachReasonOnce(t *testing.T) {
	for keysets, want := range map[int][]int{bulk.Many: {bulk.Many, 1, 1}, bulk.Many + 1: {bulk.Many + 1, 0, 0}} {
		t.Chdir(t.TempDir()) // a socket's path must be short
		listener, err := net.Listen("unix", admin.SocketFile)
		if err != nil {
			t.Fatal(err)
		}
		statuses := make(chan admin.NodeStatus, 1)
		go http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { json.NewEncoder(w).Encode(<-statuses) }))

		var got []int
		r := Renewal{Dir: ".", Proposer: "n5", Exposure: &admin.Exposure{}, waiting: map[string]string{}, said: map[string]bool{}}
		r.OnWait = func(changes []bulk.Note, _ int) { got = append(got, len(changes)) }
		for i := range keysets {
			r.Exposure.Keysets = append(r.Exposure.Keysets, admin.KeysetExposure{ID: fmt.Sprint(i), Name: fmt.Sprint("t", i), LastEpoch: 1})
		}
		var proposed []admin.KeysetInfo
		for i := range want {
			proposed = append(proposed, admin.KeysetInfo{ID: fmt.Sprint(i), Epoch: 2, State: keystate.AwaitCommits.String()})
			statuses <- admin.NodeStatus{Keysets: proposed}
			if _, waiting, err := r.step(t.Context()); err != nil || len(waiting) != keysets {
				t.Fatal(waiting, err)
			}
		}
		listener.Close()
		if !slices.Equal(got, want) {
			t.Errorf("%d keysets: notes by step: %v, want %v", keysets, got, want)
		}
	}
}

// The others have deleted the keyset after the new node proposed an epoch, so their commitments never come.
func TestRenewalEndsOnceTMembersHaveDeletedKeyset(t *testing.T) {
	members := []string{"n1", "n2", "n3", "n5"}
	own := []admin.KeysetInfo{
		{ID: "01", Name: "k", T: 2, Members: members, Epoch: 1, State: keystate.NotServed.String()},
		{ID: "01", Name: "k", T: 2, Members: members, Epoch: 2, State: keystate.AwaitCommits.String()},
	}
	for deleters, wantDone := range []int{0, 0, 1} {
		var others []admin.NodeAnswer
		for _, name := range members[:deleters] {
			others = append(others, admin.NodeAnswer{Name: name, Keysets: []admin.KeysetState{{ID: "01", Name: "k", Epoch: 1, State: keystate.Deleted.String()}}})
		}
		t.Chdir(t.TempDir()) // a socket's path must be short
		listener, err := net.Listen("unix", admin.SocketFile)
		if err != nil {
			t.Fatal(err)
		}
		node := http.NewServeMux()
		node.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
			json.NewEncoder(w).Encode(admin.NodeStatus{Keysets: own})
		})
		node.HandleFunc("/nodes", func(w http.ResponseWriter, _ *http.Request) { json.NewEncoder(w).Encode(others) })
		go http.Serve(listener, node)

		exposure := &admin.Exposure{Keysets: []admin.KeysetExposure{{ID: "01", Name: "k", LastEpoch: 1}}}
		r := Renewal{Dir: ".", Proposer: "n5", Exposure: exposure, waiting: map[string]string{}}
		r.OnWait = func([]bulk.Note, int) {}
		outcomes, waiting, err := r.step(t.Context())
		listener.Close()
		if err != nil || len(outcomes) != 0 || len(waiting) != 1-wantDone {
			t.Errorf("%d deleters: got %v, waiting for %v, and %v; want no outcome and %d done", deleters, outcomes, waiting, err, wantDone)
		}
		if len(r.Deleted) != wantDone {
			t.Errorf("%d deleters: got the deleted keysets %v, want %d", deleters, r.Deleted, wantDone)
		}
	}
}
