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
