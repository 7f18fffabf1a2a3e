package doctor

import (
	"maps"
	"slices"

	"github.com/tae/tae/internal/base/bulk"
	"github.com/tae/tae/internal/cli/margin"
)

// rights names the members that deny the client what others grant, with one finding for all
// keysets that have the same gap.
func (r *Report) rights(margins map[string]margin.Margin) {
	keysets, stopped := map[string][]string{}, map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(margins)) {
		if gaps := margins[name].Gaps(); gaps != "" {
			keysets[gaps] = append(keysets[gaps], nameInCommand(name))
			stopped[gaps] = stopped[gaps] || len(margins[name].Short) > 0
		}
	}
	for _, gaps := range slices.Sorted(maps.Keys(keysets)) {
		report := r.warn
		if stopped[gaps] {
			report = r.fail
		}
		report("rights", "run `tae-node client grant` there, or `tae-node client revoke` on the other members; with an access file, see `tae-node access status`", "%s: %s", bulk.Keysets(keysets[gaps]), gaps)
	}
}
