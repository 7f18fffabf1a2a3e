package doctor

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/drift"
	"github.com/tae/tae/internal/node/admin"
)

const termsCheck = "terms"

// terms shows this node's terms for the keysets that clients create, and warns of each pattern under
// which the nodes differ. theirs lacks the nodes that could not tell, which count as unknown.
func (r *Report) terms(policy *config.Policy, others []admin.NodeAnswer, theirs map[string]drift.Terms) {
	own := drift.TermsOf(policy)
	all := map[string]drift.Terms{r.site.Node: own}
	maps.Copy(all, theirs)
	patterns := drift.Terms{}
	for _, terms := range all {
		maps.Copy(patterns, terms)
	}
	unknown := ""
	for _, n := range others {
		if _, known := all[n.Name]; !known {
			unknown += "; unknown on " + n.Name
		}
	}
	for _, pattern := range slices.Sorted(maps.Keys(patterns)) {
		if groups := groupByTerms(all, pattern); len(groups) > 1 {
			r.warn(termsCheck, "give every node the same entry under `keysets` in policy.yaml, apart from max and per_day, and send it SIGHUP",
				"clients cannot create keysets under %s, since the nodes differ: %s%s", pattern, strings.Join(groups, "; "), unknown)
		} else if t, listed := policy.Keysets[pattern]; listed {
			r.ok(termsCheck, "%s on %s; here max %d, per_day %d%s", pattern, groups[0], t.Max, t.PerDay, unknown)
		}
	}
}

// groupByTerms returns one text for each set of nodes that have the same terms under a pattern.
func groupByTerms(all map[string]drift.Terms, pattern string) (groups []string) {
	nodes := map[string][]string{}
	for _, node := range slices.Sorted(maps.Keys(all)) {
		terms := cmp.Or(all[node].Under(pattern), "no terms")
		nodes[terms] = append(nodes[terms], node)
	}
	for terms, names := range nodes {
		groups = append(groups, strings.Join(names, ", ")+": "+terms)
	}
	slices.Sort(groups)
	return groups
}
