package admin

import "github.com/tae/tae/internal/cluster/keystate"

// State and its values are the former names of those in package keystate.
type State = keystate.State

const (
	StateProposed      = keystate.Proposed
	StateActive        = keystate.Active
	StateRetired       = keystate.Retired
	StateClosed        = keystate.Closed
	StateNotServed     = keystate.NotServed
	StateDestroyedHere = keystate.DestroyedHere
	StateDestroyed     = keystate.Destroyed
	StateLeft          = keystate.Left
)

// ParseState is keystate.Parse.
func ParseState(text string) State { return keystate.Parse(text) }
