package operator

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

func TestWithMissing(t *testing.T) {
	for state, want := range map[string]string{
		"destroyed here; not yet by others": "destroyed here; not yet confirmed by n2, n3",
		"given up here; not yet by others":  "aborted here; not yet confirmed by n2, n3",
		"waiting for approval":              "waiting for approval of n2, n3",
		"abandoning":                        "abandoning; waiting for n2, n3",
	} {
		if got := WithMissing(&admin.KeysetInfo{State: state, Kind: keystate.Parse(state), Missing: []string{"n2", "n3"}}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestDestructionDoesNotAwaitRemovedNode(t *testing.T) {
	const removed = "member 3, which the cluster file here does not have"
	for want, missing := range map[string][]string{"destroyed by the remaining": {removed}, "not yet confirmed by n2": {"n2", removed}} {
		if got := WithMissing(&admin.KeysetInfo{State: "destroyed here; not yet by others", Kind: keystate.DestroyedHere, Missing: missing}); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestRepairAwaitingApproval(t *testing.T) {
	k := &admin.KeysetInfo{Name: "orders", State: "repairing: epoch 1: no member that answers holds the key of nodes [1 2]", Kind: keystate.Repairing, Missing: []string{"n2", "n3"},
		Problems: map[string]string{"n2": "denied by policy: waits for `tae-node keyset accept orders --from n1`", "n3": "connection refused"}}
	want := "repairing: waiting for approval of n2\n  n2: run `tae-node keyset accept orders --from n1` there\n  n3: connection refused"
	if got := repairProgress(k, "n1"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRepairsOfManyKeysetsAskForOneApproval(t *testing.T) {
	cache := NewStatusCache(t.TempDir())
	cache.AdviseAll = true
	cache.last.Node = "n1"
	cache.entries = map[string][]admin.KeysetInfo{}
	cache.expires = time.Now().Add(time.Hour)
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // each wait looks once
	var out strings.Builder
	for _, name := range []string{"a", "b"} {
		cache.entries[name] = []admin.KeysetInfo{{Name: name, Kind: keystate.Repairing, Missing: []string{"n2"}, Problems: map[string]string{"n2": "waits for `tae-node keyset accept " + name + "`"}}}
		if _, err := cache.WaitRepaired(ctx, &out, name); !errors.Is(err, ErrInterrupted) {
			t.Fatal(err)
		}
	}
	if want := "repairing: waiting for approval of n2\n  n2: run `tae-node keyset accept --all --from n1` there\n"; out.String() != want {
		t.Errorf("got %q", &out)
	}
}

// One status tells about all keysets that have finished, however many they are.
func TestKeysetsShareOneStatus(t *testing.T) {
	var status admin.NodeStatus
	entries := map[string][]admin.KeysetInfo{}
	for i := range 1000 {
		status.Keysets = append(status.Keysets, admin.KeysetInfo{ID: fmt.Sprint(i), Name: fmt.Sprint("t", i), Serving: true})
		entries[fmt.Sprint("t", i)] = status.Keysets[i : i+1]
	}
	// No node runs in this directory, so any further request would fail.
	cache := &StatusCache{dir: t.TempDir(), entries: entries, expires: time.Now().Add(time.Hour)}
	for _, k := range status.Keysets {
		if got, err := cache.WaitServing(t.Context(), nil, &k); err != nil || got.ID != k.ID {
			t.Fatal(got, err)
		}
	}
	cache.expires = time.Now()
	if _, err := cache.WaitServing(t.Context(), nil, &status.Keysets[0]); err == nil {
		t.Error("an expired status was used")
	}
}
