package main

import (
	"strings"
	"testing"

	"github.com/tae/tae/internal/node"
)

func TestWithMissing(t *testing.T) {
	for state, want := range map[string]string{
		"destroyed here; not yet by others": "destroyed here; not yet confirmed by n2, n3",
		"given up here; not yet by others":  "aborted here; not yet confirmed by n2, n3",
		"waiting for approval":              "waiting for approval of n2, n3",
		"abandoning":                        "abandoning; waiting for n2, n3",
	} {
		if got := withMissing(&node.KeysetInfo{State: state, Missing: []string{"n2", "n3"}}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestDestructionDoesNotAwaitRemovedNode(t *testing.T) {
	const removed = "member 3, which the cluster file here does not have"
	for want, missing := range map[string][]string{"destroyed by the remaining": {removed}, "not yet confirmed by n2": {"n2", removed}} {
		if got := withMissing(&node.KeysetInfo{State: "destroyed here; not yet by others", Missing: missing}); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestRepairAwaitingApproval(t *testing.T) {
	k := &node.KeysetInfo{Name: "orders", State: "repairing: epoch 1: no member that answers holds the key of nodes [1 2]", Missing: []string{"n2", "n3"},
		Problems: map[string]string{"n2": "denied by policy: waits for `tae-node keyset accept orders --from n1`", "n3": "connection refused"}}
	want := "repairing: waiting for approval of n2\n  n2: run `tae-node keyset accept orders --from n1` there\n  n3: connection refused"
	if got := repairProgress(k, "n1"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
