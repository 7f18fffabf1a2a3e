//go:build system

// Package life tests a cluster's whole life: it follows the manual's procedures in a drawn order,
// and compares the cluster with a model after each. A new feature adds a row to procedures.
//
// A seed selects the set-up: tae1 at 2 of 4, tae3 at 2 of 3, or both suites. Where a command prints the
// guide's next step as a remedy, each operator picks one of the two at random.
//
// # Waits
//
// Most lives have order_approvals. They keep destroy.min_wait at 7d, and one operator leaves each
// erasure to that setting. The step elapse ends a wait with --now, first on the operators' nodes and later on
// the node that follows them, so every other step can fall inside either wait. Only an eviction shortens its
// own wait at once. The waits themselves must need no remedy, no outage or pass may hold an order, and promtool
// must find that none of the shipped alerts would fire if the nodes' metrics stayed as they are. The other
// lives have waits of seconds, which end by themselves, and so does a life with following:brief.
//
// A run with -life-seeds ends with a count of each kind of step, and of the lives with a step inside the wait
// of a node that follows. Those are about seven in ten.
//
// # Unattended rotation
//
// One life in eight has the guide's settings for unattended rotation instead, and mostly changes members. The step
// weeks restarts each node with its epochs and waits 20 days older, and then waits for the schedule, which looks
// once a minute. In a step that is overtaken, a wait ends between the proposal and its approvals. Such a life fails
// if an epoch or a destruction that is due does not come, or if an epoch gets an order or is destroyed before its
// wait has passed. Only an eviction may do that.
//
// # Checks
//
// After each step, the test follows the remedies of doctor, and compares the cluster with a model of what the
// operators intend. It also looks for the keys of erased keysets in the nodes' directories and backup
// directories. A life from a seed ends with the loss of one node, after which reads, writes, a revocation and
// the node's replacement must work. The replacement is left out if doctor still warns of an earlier one.
// invariants_test.go names what must hold.
//
// An application runs throughout with the first cluster file, writes and reads messages and files, and starts
// a second instance every few seconds. Another client only creates tenants' keysets, in half of the lives also
// in the middle of a step. One failed request fails the life, and so does one failed /readyz of a node that has
// been ready. windows_test.go lists the exceptions, each with the page that allows it. There is none for reads
// and writes.
package life

import (
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

func TestMain(m *testing.M) {
	e2e.Main(m)
}
