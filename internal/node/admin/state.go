package admin

import (
	"fmt"
	"strings"
)

// A State is the state of an epoch, proposal or repair at one node. In JSON and on the wire
// it is text: the name of the state, then optionally ": " and a reason or "; " and a note.
// Scripts and nodes of other versions match the names, so they never change.
type State uint8

// The states. StateUnknown stands for one that a later version reports.
const (
	StateUnknown State = iota
	StateProposed
	StateRefused
	StateAwaitApproval
	StateAwaitCommits
	StateAwaitReveals
	StateAwaitChecks
	StateAwaitSignatures
	StateAwaitKeys
	StateAbandoning
	StateAbandoned
	StateAbortedHere
	StateAborted
	StateStarting
	StateActive
	StateRetired
	StateClosed
	StateNotServed
	StateSuperseded
	StateDestroyedHere
	StateDestroyed
	StateLeft
	StateDamaged
	StateRepairing
	StateNothingToRepair
	StateRepairAborted
	StateDisabled // on the wire only, in place of StateActive; see KeysetInfo.Disabled
)

var stateNames = [...]string{
	StateUnknown:         "unknown",
	StateProposed:        "proposed",
	StateRefused:         "refused",
	StateAwaitApproval:   "waiting for approval",
	StateAwaitCommits:    "waiting for commitments",
	StateAwaitReveals:    "waiting for reveals",
	StateAwaitChecks:     "waiting for key checks",
	StateAwaitSignatures: "waiting for signatures",
	StateAwaitKeys:       "waiting for keys",
	StateAbandoning:      "abandoning",
	StateAbandoned:       "abandoned",
	StateAbortedHere:     "given up here; not yet by others",
	StateAborted:         "given up",
	StateStarting:        "starting",
	StateActive:          "active",
	StateRetired:         "retired",
	StateClosed:          "closed",
	StateNotServed:       "not served",
	StateSuperseded:      "a newer generation has taken its place",
	StateDestroyedHere:   "destroyed here; not yet by others",
	StateDestroyed:       "destroyed by all members",
	StateLeft:            "left",
	StateDamaged:         "damaged",
	StateRepairing:       "repairing",
	StateNothingToRepair: "nothing to repair",
	StateRepairAborted:   "repair given up",
	StateDisabled:        "disabled",
}

func (s State) String() string { return stateNames[s] }

// Because returns the text of the state with a reason.
func (s State) Because(reason string) string { return s.String() + ": " + reason }

// Serving reports whether the node answers requests under an epoch in this state.
func (s State) Serving() bool { return s == StateActive || s == StateRetired || s == StateClosed }

// Aborted reports whether the node has aborted the attempt.
func (s State) Aborted() bool {
	return s == StateAbandoning || s == StateAbandoned || s == StateAbortedHere || s == StateAborted
}

// ParseState returns the state in a status text.
func ParseState(text string) State {
	for s, name := range stateNames {
		if rest, ok := strings.CutPrefix(text, name); ok && (rest == "" || rest[0] == ':' || rest[0] == ';') {
			return State(s)
		}
	}
	return StateUnknown
}

// Unconfirmed begins the reason why a restored or copied node does not serve a keyset yet.
const Unconfirmed = "this directory was restored or copied"

// AwaitsConfirmation reports whether an epoch is not served for that reason.
func AwaitsConfirmation(k KeysetInfo) bool {
	return strings.HasPrefix(k.State, StateNotServed.Because(Unconfirmed))
}

const awaitsApproval = "waits for `tae-node keyset accept "

// AwaitsApproval is a member's refusal to help with a repair before its operator agrees.
func AwaitsApproval(keyset, asker string) error {
	return fmt.Errorf("%s%s --from %s`", awaitsApproval, keyset, asker)
}

// IsAwaitingApproval reports whether a member's problem is that refusal.
func IsAwaitingApproval(problem string) bool { return strings.Contains(problem, awaitsApproval) }
