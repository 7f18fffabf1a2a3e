package doctor

import (
	"maps"
	"slices"
	"strings"

	"github.com/tae/tae/internal/base/bulk"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/internal/node/admin"
)

const quorumCheck = "quorum"

// quorums names the node's active keysets that too few members serve. It only warns: other checks
// fail for members that are down or faulty, and the rest are starting, behind or disabled on purpose.
func (r *Report) quorums(own *admin.NodeStatus) {
	keysets := map[string][]string{} // by the absent members
	for _, k := range own.Keysets {
		if k.Kind != keystate.Active || k.Disabled || r.Diagnosis.WithdrawnBy(k.ID) != nil {
			continue
		}
		if members := r.Diagnosis.Members(&k); members.Count(serving.Serves) < k.T {
			absent := strings.Join(members.Absent(), ", ")
			keysets[absent] = append(keysets[absent], k.Name)
		}
	}
	for _, absent := range slices.Sorted(maps.Keys(keysets)) {
		r.warn(quorumCheck, "see `tae-node keyset list` on those members",
			"too few members serve %s; missing: %s", bulk.Keysets(keysets[absent]), absent)
	}
	r.requiredChecks(own)
}
