package tombstones

import (
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/protocol"
)

// Reported returns the keysets that at least need of these statuses show as deleted. Each status
// must be of another node, or nil. With need at the threshold, one of those nodes is honest.
func Reported(statuses []*protocol.NodeStatus, need int) Names {
	type keyset struct {
		name string
		id   protocol.KeysetID
	}
	votes, names := map[keyset]int{}, Names{}
	for _, status := range statuses {
		if status == nil {
			continue
		}
		states := map[keyset][]keystate.State{}
		for _, row := range status.Keysets {
			k := keyset{row.Name, row.ID}
			states[k] = append(states[k], keystate.Parse(row.State))
		}
		for k, list := range states {
			if !serving.IsDeleted(list) || protocol.CheckName(k.name) != nil {
				continue
			}
			if votes[k]++; votes[k] >= need {
				names[k.name] = k.id
			}
		}
	}
	return names
}
