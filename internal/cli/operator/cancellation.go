package operator

import (
	"slices"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/internal/node/admin"
)

// StillRefusing returns the other members that do not decrypt under some of the epochs which this node
// has kept, and those that do not say. A long status omits past epochs.
func StillRefusing(kept []admin.KeysetInfo, others []admin.NodeAnswer) (refusing, unknown []string) {
	for _, other := range others {
		states, disabled := map[serving.Epoch]keystate.State{}, map[string]bool{}
		for _, k := range other.Keysets {
			states[serving.Epoch{Keyset: k.ID, Number: int(k.Epoch), Attempt: int(k.Attempt)}] = k.Kind
			disabled[k.ID] = disabled[k.ID] || k.Kind == keystate.Disabled
		}
		for _, k := range kept {
			switch state, listed := states[k.ServingEpoch()]; {
			case !slices.Contains(k.Members, other.Name):
			case !listed:
				unknown = append(unknown, other.Name)
			case disabled[k.ID], state != keystate.Active && state != keystate.Retired:
				refusing = append(refusing, other.Name)
			}
		}
	}
	return slices.Compact(refusing), slices.Compact(unknown)
}
