// Package keystate defines the states that a node reports for an epoch of a keyset.
//
// In JSON and on the wire a state is text: its name, then optionally ": " and a reason or "; "
// and a note. Scripts and programs of other versions match the names, so they never change.
// What follows a name is for people. Call Parse where a status arrives, and decide by the State.
package keystate

import "strings"

// A State is the state of an epoch, proposal or repair at one node.
type State uint8

// The states. Unknown stands for one that a later version reports.
const (
	Unknown State = iota
	Proposed
	Refused
	AwaitApproval
	AwaitCommits
	AwaitReveals
	AwaitChecks
	AwaitSignatures
	AwaitKeys
	Abandoning
	Abandoned
	AbortedHere
	Aborted
	Starting
	Active
	Retired
	Closed
	NotServed
	Superseded
	DestroyedHere
	Destroyed
	Left
	Damaged
	Repairing
	NothingToRepair
	RepairAborted
	Disabled // in a status for clients and peers only, in place of the state of the newest epoch
	Denied   // set by a client for a member that hides the keyset from it
	Deleted  // of the whole keyset, at a node that has only its name
)

var names = [...]string{
	Unknown:         "unknown",
	Proposed:        "proposed",
	Refused:         "refused",
	AwaitApproval:   "waiting for approval",
	AwaitCommits:    "waiting for commitments",
	AwaitReveals:    "waiting for reveals",
	AwaitChecks:     "waiting for key checks",
	AwaitSignatures: "waiting for signatures",
	AwaitKeys:       "waiting for keys",
	Abandoning:      "abandoning",
	Abandoned:       "abandoned",
	AbortedHere:     "given up here; not yet by others",
	Aborted:         "given up",
	Starting:        "starting",
	Active:          "active",
	Retired:         "retired",
	Closed:          "closed",
	NotServed:       "not served",
	Superseded:      "a newer generation has taken its place",
	DestroyedHere:   "destroyed here; not yet by others",
	Destroyed:       "destroyed by all members",
	Left:            "left",
	Damaged:         "damaged",
	Repairing:       "repairing",
	NothingToRepair: "nothing to repair",
	RepairAborted:   "repair given up",
	Disabled:        "disabled",
	Denied:          "denied by policy",
	Deleted:         "deleted",
}

// String returns the name of the state.
func (s State) String() string { return names[s] }

// Because returns the text of the state with a reason.
func (s State) Because(reason string) string { return s.String() + ": " + reason }

// Serving reports whether the node answers requests under an epoch in this state.
func (s State) Serving() bool { return s == Active || s == Retired || s == Closed }

// Aborted reports whether the node has aborted the attempt.
func (s State) Aborted() bool {
	return s == Abandoning || s == Abandoned || s == AbortedHere || s == Aborted
}

// Generating reports whether the node has joined a key generation that is under way.
func (s State) Generating() bool {
	return s == AwaitCommits || s == AwaitReveals || s == AwaitChecks || s == AwaitSignatures
}

// Parse returns the state in a status text.
func Parse(text string) State {
	for s, name := range names {
		if rest, ok := strings.CutPrefix(text, name); ok && (rest == "" || rest[0] == ':' || rest[0] == ';') {
			return State(s)
		}
	}
	return Unknown
}

// InUse reports whether the state says that the keyset is served, or would be but for an order or a fault.
func (s State) InUse() bool {
	return s == Active || s == Disabled || s == Starting || s == NotServed || s == Damaged
}
