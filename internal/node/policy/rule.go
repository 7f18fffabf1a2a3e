package policy

import (
	"github.com/tae/tae/internal/cluster/config"
)

// A Rule says which right an operation needs and which limit it counts against.
type Rule struct {
	// Name is the verb in refusals. Rules of the same name share one counter.
	Name string
	// Right reports whether a client's rights on a keyset allow the operation. resource is
	// what the request names within the keyset, or "".
	Right func(r config.PolicyRights, resource string) bool
	Limit func(r config.PolicyRights) config.Limit
}

// The rules of the operations on objects.
var (
	Encrypt = &Rule{
		Name:  "encrypt",
		Right: func(r config.PolicyRights, _ string) bool { return r.Encrypt },
		Limit: func(r config.PolicyRights) config.Limit { return limitsOf(r).Encrypt },
	}
	Decrypt = &Rule{
		Name:  "decrypt",
		Right: func(r config.PolicyRights, _ string) bool { return r.Decrypt },
		Limit: func(r config.PolicyRights) config.Limit { return limitsOf(r).Decrypt },
	}
	Rotate = &Rule{
		Name:  "rotate",
		Right: func(r config.PolicyRights, _ string) bool { return r.Rotate },
		Limit: func(r config.PolicyRights) config.Limit { return limitsOf(r).Rotate },
	}
	Open = &Rule{
		Name:  "open",
		Right: func(r config.PolicyRights, _ string) bool { return r.Decrypt || r.Rotate },
		Limit: openLimit,
	}
)

// Create is the rule for new keysets. Their quotas belong to the keysets' terms, not to a client.
var Create = &Rule{
	Name:  "create",
	Right: func(r config.PolicyRights, _ string) bool { return r.Create },
	Limit: func(config.PolicyRights) config.Limit { return config.Limit{} },
}

func limitsOf(r config.PolicyRights) config.PolicyLimits {
	if r.Limits == nil {
		return config.PolicyLimits{}
	}
	return *r.Limits
}

// openLimit returns the limit for openings: the sum of the limits for decryption and
// rotation. Each decryption and each rotation of an object in a ring mode needs one
// opening.
func openLimit(r config.PolicyRights) config.Limit {
	decrypt, rotate := limitsOf(r).Decrypt, limitsOf(r).Rotate
	switch {
	case !r.Rotate:
		return decrypt
	case !r.Decrypt:
		return rotate
	}
	sum := func(a, b int) int {
		if a == 0 || b == 0 { // no limit
			return 0
		}
		return a + b
	}
	return config.Limit{PerSecond: sum(decrypt.PerSecond, rotate.PerSecond), PerDay: sum(decrypt.PerDay, rotate.PerDay), Burst: sum(decrypt.Burst, rotate.Burst)}
}
