package doctor

import (
	"slices"

	"github.com/tae/tae/internal/node/admin"
)

// MissedDeletions returns the sorted names of the keysets of which a node has keys, and which t other
// members have deleted. A repair of one would wait for ever.
func MissedDeletions(own []admin.KeysetInfo, others []admin.NodeAnswer) (names []string) {
	deleters := deletedBy(others)
	for id, k := range newestEpochs(own) {
		if includeQuorum(deleters[id], k) {
			names = append(names, k.Name)
		}
	}
	slices.Sort(names)
	return names
}
