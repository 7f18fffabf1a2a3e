package operator

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tae/tae/internal/base/bulk"
	"github.com/tae/tae/internal/node/backupdir"
)

// SumUpBackup returns one line for each large family of keysets whose files are all valid, and the
// results of the other keysets.
func SumUpBackup(results []backupdir.Verified) (rest []backupdir.Verified, lines []string) {
	faulty := map[string]bool{}
	for _, r := range results {
		if r.Error != "" || r.NotServed != "" {
			faulty[r.Keyset] = true
		}
	}
	epochs := map[string]int{}
	for _, r := range results {
		if !faulty[r.Keyset] {
			epochs[r.Keyset]++
		}
	}

	summed := map[string]bool{}
	for _, family := range bulk.Families(slices.Collect(maps.Keys(epochs))) {
		if len(family) <= bulk.Many {
			continue
		}
		total := 0
		for _, name := range family {
			summed[name] = true
			total += epochs[name]
		}
		lines = append(lines, fmt.Sprintf("%s with %d epochs: ok", bulk.Names(family), total))
	}
	rest = slices.DeleteFunc(slices.Clone(results), func(r backupdir.Verified) bool { return summed[r.Keyset] })
	return rest, lines
}
