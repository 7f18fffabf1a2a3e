package main

import (
	"strings"
	"testing"

	"github.com/tae/tae/internal/cli/operator"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// A repair leaves threshold and members as they are, and so would match any script's terms.
func TestStatedTermsApproveNoRepair(t *testing.T) {
	keysets := []admin.KeysetInfo{{Name: "orders", Kind: keystate.Active, T: 2, Members: []string{"n1", "n2", "n3"}, RepairsAsked: []string{"n1"}}}
	c := acceptCommand()
	if requests, err := statedTerms(c).Requests(keysets, "n1"); err != nil || len(requests) != 1 {
		t.Fatalf("without terms: got %v and error %v, want the repair", requests, err)
	}
	if err := c.ParseFlags([]string{"--threshold=2", "--members=n1,n2,n3"}); err != nil {
		t.Fatal(err)
	}
	if requests, err := statedTerms(c).Requests(keysets, "n1"); err == nil || !strings.Contains(err.Error(), "found a repair") {
		t.Errorf("with terms: got %v and error %v, want a refusal", requests, err)
	}
}

func TestOnlyNewEpochsAreAwaited(t *testing.T) {
	for name, c := range map[string]struct {
		before admin.KeysetInfo
		want   bool
	}{
		"a rotation":   {admin.KeysetInfo{Epoch: 1, Kind: keystate.Active}, true},
		"a refresh":    {admin.KeysetInfo{Epoch: 2, Kind: keystate.Active}, false},
		"a new member": {admin.KeysetInfo{Epoch: 2, Kind: keystate.Proposed, ChangesHolders: true}, false},
	} {
		var notes strings.Builder
		command := acceptCommand()
		command.SetErr(&notes)
		adviseWaiting(command, "*", []admin.KeysetInfo{c.before}, []operator.Outcome{{Info: &admin.KeysetInfo{Epoch: 2}}})
		if got := notes.Len() > 0; got != c.want {
			t.Errorf("%s: got %q", name, notes.String())
		}
	}
}
