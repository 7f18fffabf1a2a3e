// Package keysetstates asks for the states of a list of keysets, and compares them with what the
// user expects.
package keysetstates

import (
	"context"
	"fmt"
	"slices"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cluster/selection"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/sdk/inner"
)

// Expectable has the states that a user can ask for.
var Expectable = []string{string(client.StateActive), string(client.StateDisabled), string(client.StateDenied),
	string(client.StateDeleted), string(client.StateErased), string(client.StateUnknown)}

// A Row is the state of one keyset.
type Row struct {
	Name    string             `json:"name"`
	State   client.KeysetState `json:"state"`
	Details string             `json:"details,omitempty"` // for people
}

// Ask returns one row for each name, in their order.
func Ask(ctx context.Context, c *client.Client, all []string) (rows []Row, err error) {
	for names := range slices.Chunk(all, selection.MaxNames) {
		_, states, err := inner.Of(c).States(ctx, inner.StatusScope{Keysets: names, WithoutDetails: true})
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			rows = append(rows, Row{Name: name, State: client.KeysetState(states[name].Name()), Details: states[name].Details()})
		}
	}
	return rows, nil
}

// Check fails, with an exit code, unless every keyset is in the expected state. If that is empty, it
// fails only for keysets without a quorum.
func Check(rows []Row, expected client.KeysetState) error {
	var others []string
	for _, row := range rows {
		if !meets(row.State, expected) {
			others = append(others, row.Name)
		}
	}
	if len(others) == 0 {
		return nil
	}
	list := admin.Abridge(others, ", ")
	if expected == "" {
		return exit.With(exit.Quorum, fmt.Errorf("no quorum for %d of %d keysets: %s; see `tae-client doctor`", len(others), len(rows), list))
	}
	return exit.With(exit.Partial, fmt.Errorf("not %s: %d of %d keysets: %s", expected, len(others), len(rows), list))
}

func meets(state, expected client.KeysetState) bool {
	if expected == "" {
		return state != client.StateNoQuorum
	}
	return state == expected || state == client.StateErased && expected == client.StateDeleted
}
