package policy

import (
	"slices"

	"github.com/tae/tae/internal/cluster/config"
)

// The rules of the compute operations. The resource is the hash of a dataset or formula in
// hexadecimal; "" asks whether any is approved, which lets a client see the certificates.
var (
	ComputeWrite = computeRule(func(c *config.ComputeRights) []config.Hash { return c.Write })
	ComputeRun   = computeRule(func(c *config.ComputeRights) []config.Hash { return c.Run })
)

func computeRule(approved func(*config.ComputeRights) []config.Hash) *Rule {
	return &Rule{
		Name: "compute",
		Right: func(r config.PolicyRights, resource string) bool {
			return r.Compute != nil && slices.ContainsFunc(approved(r.Compute), func(h config.Hash) bool { return resource == "" || h.String() == resource })
		},
		Limit: func(r config.PolicyRights) config.Limit { return limitsOf(r).Compute },
	}
}
