package operator

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
)

// TermsAdvice returns what speaks against a proposal's threshold and members. It is for the
// commands that choose those, since the operator can then still abort and choose others. The
// cluster is nil if its file cannot be read.
func TermsAdvice(k *admin.KeysetInfo, cluster *config.Cluster) (notes, warnings []string) {
	suite, err := protocol.ParseSuite(k.Suite)
	if err != nil {
		return nil, nil
	}
	params := dprf.Params{N: k.N, T: k.T}
	if note := admin.CrossCheckNote(suite, params); note != "" {
		notes = append(notes, note)
	}
	warnings = admin.Warnings(suite, params)
	if cluster != nil && k.N < len(cluster.Members) && k.T < cluster.LeastThreshold() {
		warnings = append(warnings, fmt.Sprintf("the keyset omits some nodes of the cluster, so clients need min_threshold: %d in client.yaml", k.T))
	}
	return notes, warnings
}

// PolicyWarnings returns what speaks against a policy's terms for new keysets, in a cluster of so many
// nodes. No command sees those keysets being created.
func PolicyWarnings(policy *config.Policy, nodes int) (warnings []string) {
	for _, pattern := range slices.Sorted(maps.Keys(policy.Keysets)) {
		terms := policy.Keysets[pattern].Complete()
		found := []string{fmt.Sprintf("the threshold exceeds the cluster's %d nodes, so no keyset can be created", nodes)}
		if terms.Threshold <= nodes {
			notes, risks := TermsAdvice(&admin.KeysetInfo{Suite: terms.Suite, N: nodes, T: terms.Threshold}, nil)
			found = append(risks, notes...)
		}
		for _, text := range found {
			warnings = append(warnings, fmt.Sprintf("keysets.%s: %s", pattern, text))
		}
	}
	return warnings
}

// EraWarning returns the warning for a new epoch that is among the last of its era, or "".
func EraWarning(k *admin.KeysetInfo) string {
	left := int(k.LastEpoch) - int(k.Epoch)
	hasEras := k.LastEpoch != 0 && k.LastEpoch != math.MaxUint16
	if !hasEras || left > admin.EraNotice {
		return ""
	}
	return fmt.Sprintf("the era of keyset %s ends with epoch %d; after that, run `tae-node keyset rotate %[1]s --new-era`, and re-encrypt its files", k.Name, k.LastEpoch)
}
