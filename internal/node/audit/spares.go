package audit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A fully checked encryption goes to 2t-1 members. If one of them is slow, the client sends a spare
// member a second request, which names all members. The first 2t-1 never get that one.

type keysetEpoch struct {
	keyset string
	epoch  int
}

// quorumSizes says how many nodes the served requests of an epoch name, since no entry has its threshold.
type quorumSizes struct {
	leastDecrypt int    // the threshold; 0 without a decryption
	encrypt      uint64 // bit i is set if an encryption names i nodes
}

type quorumsByEpoch map[keysetEpoch]quorumSizes

func (q quorumsByEpoch) add(l *Line) {
	size := len(l.Quorum)
	if l.Result != "ok" || size < minQuorum {
		return
	}
	key := keysetEpoch{l.Keyset, l.Epoch}
	sizes := q[key]
	switch l.Op {
	case "decrypt":
		sizes.leastDecrypt = min(cmp.Or(sizes.leastDecrypt, size), size)
	case "encrypt":
		sizes.encrypt |= 1 << size
	}
	q[key] = sizes
}

// wentToSpare decides about a request that so many nodes have logged, and that so many others are
// known to lack. It demands t of the latter, so that fewer cannot pass off their omission as this.
func (q quorumsByEpoch) wentToSpare(l *Line, logged, lacking int) bool {
	sizes, n := q[keysetEpoch{l.Keyset, l.Epoch}], len(l.Quorum)
	t := cmp.Or(sizes.leastDecrypt, (n+1)/2) // or else the highest that allows full checks
	if l.Op != "encrypt" || t < minQuorum {
		return false
	}
	askedFirst := 2*t - 1
	return sizes.encrypt&(1<<askedFirst) != 0 && logged <= n-askedFirst && lacking >= t
}

// spareSummary takes the numbers of requests by spare node. It returns one note, or none.
func spareSummary(counts map[string]int) []string {
	var parts []string
	for _, node := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d at %.64s", counts[node], node))
	}
	if len(parts) == 0 {
		return nil
	}
	return []string{"encryptions that only spare nodes logged, as is normal when a client asks them in place of a slow node: " + strings.Join(parts, ", ")}
}
