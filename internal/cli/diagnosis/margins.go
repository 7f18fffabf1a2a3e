package diagnosis

import (
	"slices"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// Approvers returns those of the nodes whose approvals of an access file count: the members of every keyset.
func Approvers(nodes []string, keysets []admin.KeysetInfo) []string {
	for _, k := range keysets {
		nodes = Without(nodes, Without(nodes, k.Members))
	}
	return nodes
}

// Rejected returns the keysets that clients reject under the cluster file's minimum threshold, and the highest
// minimum under which they accept them. No cluster file can admit a threshold of 1. Keys that this node does not serve
// are no reason to lower the minimum, since they may come from a backup that precedes a reshare.
func Rejected(keysets []admin.KeysetInfo, nodes, minimum int) (names []string, needed int) {
	needed = minimum
	for _, k := range keysets {
		if IsRejected(k, nodes, minimum) {
			names, needed = append(names, k.Name), min(needed, k.T)
		}
	}
	return names, needed
}

// IsRejected is Rejected for one keyset.
func IsRejected(k admin.KeysetInfo, nodes, minimum int) bool {
	return k.N < nodes && k.T < minimum && k.T > 1 && !k.Leftover && k.Kind != keystate.NotServed
}

// ExcessEpochs returns how many live epochs a replacement can carry in a keyset, and the oldest ones beyond that.
// It takes the keyset's newest epoch and all its entries.
func ExcessEpochs(k admin.KeysetInfo, entries []admin.KeysetInfo) (limit int, excess []uint16) {
	limit = protocol.MaxLiveEpochs
	if k.Suite == protocol.SuiteTAE3.String() {
		limit = keygen.JointLimit(k.N, k.T)
	}
	var live []uint16
	for _, e := range entries {
		if admin.Held(e) {
			live = append(live, e.Epoch)
		}
	}
	slices.Sort(live)
	live = slices.Compact(live)
	return limit, live[:max(0, len(live)-limit)]
}
