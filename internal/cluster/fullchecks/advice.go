package fullchecks

import (
	"fmt"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/protocol"
)

// DevCluster is the name of development clusters, which draw no warning for a lack of full checks.
const DevCluster = "dev"

// Risk is what a tae1 keyset without full checks is exposed to.
const Risk = "without full checks, one faulty node can make new objects undecryptable"

// NodeAdvice returns the remedy for Risk under a keyset, or "" if the node requires full checks there,
// or its operator has chosen not to.
func NodeAdvice(cfg *config.Node, cluster, keyset string, suite protocol.Suite, n, t int) string {
	covered := config.AnyCovers(cfg.RequireFullChecks, keyset)
	declined := !covered && cfg.IsSet("require_full_checks")
	if suite != protocol.SuiteTAE1 || cluster == DevCluster || declined || covered && Possible(suite, n, t) {
		return ""
	}
	accept := "set `require_full_checks: []` in node.yaml"
	if covered {
		accept = "narrow require_full_checks to the other keysets"
	}
	return remedy(n, t, "set `require_full_checks: ['*']` in every node.yaml, and restart the nodes", accept)
}

// ClientAdvice returns the remedy for Risk at a client that has chosen no level of checks.
func ClientAdvice(n, t int) string {
	return remedy(n, t, "set `encryption_checks: full` in client.yaml", "set `encryption_checks: auto`")
}

func remedy(n, t int, enable, accept string) string {
	switch {
	case !Possible(protocol.SuiteTAE1, n, t):
		enable = fmt.Sprintf("%d of %d allows no full checks, so use a keyset at 2 of 4, or of suite tae3", t, n)
	case n == Quorum(t):
		enable += fmt.Sprintf(" (at %d of %d, writes then stop while a node is down; suite tae3 avoids that)", t, n)
	}
	return enable + "; to accept the risk, " + accept
}
