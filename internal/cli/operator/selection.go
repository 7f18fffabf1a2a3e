package operator

import (
	"context"
	"maps"
	"slices"

	"github.com/tae/tae/internal/cli/diagnosis"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// AskMissedDeletions returns the keysets among some entries of the node in dir that t other members have deleted. No new
// epoch of them can complete. The node stops serving them, so the others are asked only if one of the entries is not served.
func AskMissedDeletions(ctx context.Context, dir string, own []admin.KeysetInfo) (map[string]admin.KeysetInfo, error) {
	if !slices.ContainsFunc(own, func(k admin.KeysetInfo) bool { return k.Kind == keystate.NotServed }) {
		return nil, nil
	}
	others, err := admin.Look(ctx, dir, 0)
	return missedDeletions(own, others), err
}

func missedDeletions(own []admin.KeysetInfo, others []admin.NodeAnswer) map[string]admin.KeysetInfo {
	return diagnosis.New(&admin.NodeStatus{Keysets: own}, false, others).MissedDeletions()
}

// EndsByDeletion reports whether an exposed keyset can get no new epoch, since it is among the missed
// deletions, and needs none, since this node's operator has ordered its deletion too.
func EndsByDeletion(k admin.KeysetExposure, deleted map[string]admin.KeysetInfo) bool {
	own := deleted[k.Name]
	return own.Deletion != nil && k.Stage == admin.StageNoNewEpoch || own.Leftover && own.Deletion.Proceeds()
}

// OwnKeysets returns the keysets whose keys the node has or has lost, without the deleted ones.
func OwnKeysets(own []admin.KeysetInfo, deleted map[string]admin.KeysetInfo) []string {
	return admin.Names(own, func(k admin.KeysetInfo) bool {
		_, gone := deleted[k.Name]
		return !gone && (admin.Held(k) || k.Kind == keystate.Damaged)
	})
}

// ToRepair returns the keysets to repair, and those left out since t other members have deleted them. It
// adds the other nodes' keysets that match, since a restored node may lack one entirely.
func ToRepair(own []admin.KeysetInfo, others []admin.NodeAnswer, matches func(string) bool) (names []string, deleted map[string]admin.KeysetInfo) {
	deleted = missedDeletions(own, others)
	wanted := map[string]bool{}
	for _, name := range OwnKeysets(own, nil) {
		wanted[name] = true
	}
	for _, other := range others {
		for _, k := range other.Keysets {
			if (k.Kind == keystate.Active || k.Kind == keystate.Disabled) && matches(k.Name) {
				wanted[k.Name] = true
			}
		}
	}
	left := admin.Names(own, func(k admin.KeysetInfo) bool { return k.Kind == keystate.Left || k.Deleted })
	for _, name := range slices.Concat(left, slices.Collect(maps.Keys(deleted)), []string{""}) {
		delete(wanted, name)
	}
	return slices.Sorted(maps.Keys(wanted)), deleted
}

// ToAbort divides the keysets with a proposal, an attempt or a repair into those for admin.AbortEarly, and the others.
func ToAbort(own []admin.KeysetInfo) (names, leftOut []string) {
	early := func(k admin.KeysetInfo) bool {
		return k.Kind == keystate.Proposed || k.Kind == keystate.AwaitApproval || k.Kind == keystate.AwaitCommits
	}
	leftOut = admin.Names(own, func(k admin.KeysetInfo) bool {
		if early(k) {
			return k.Epoch == 1
		}
		return k.Kind.Generating() || k.Kind == keystate.AwaitKeys
	})
	names = admin.Names(own, func(k admin.KeysetInfo) bool {
		return (early(k) || k.Kind == keystate.Repairing) && !slices.Contains(leftOut, k.Name)
	})
	return names, leftOut
}
