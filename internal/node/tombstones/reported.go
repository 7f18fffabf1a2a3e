package tombstones

import (
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/protocol"
)

// Reported returns the keysets that at least need of these statuses show as deleted. Each status
// must be of another node, or nil. With need at the threshold, one of those nodes is honest.
func Reported(statuses []*protocol.NodeStatus, need int) Names {
	// The nodes must agree on both ID and name, or one could give any name the ID of a deleted keyset.
	keysets := map[string]*protocol.KeysetStatus{}
	reports := make([]serving.Report, len(statuses))
	for i, status := range statuses {
		if status == nil {
			continue
		}
		entries := make([]serving.Entry, len(status.Keysets))
		for j, row := range status.Keysets {
			key := string(row.ID[:]) + row.Name
			keysets[key] = &status.Keysets[j]
			entries[j] = serving.Entry{Epoch: serving.Epoch{Keyset: key}, State: keystate.Parse(row.State)}
		}
		reports[i] = serving.NewReport("", entries)
	}
	names := Names{}
	for key, k := range keysets {
		if serving.Of(serving.Epoch{Keyset: key}, reports).Deleted(need) && protocol.CheckName(k.Name) == nil {
			names[k.Name] = k.ID
		}
	}
	return names
}
