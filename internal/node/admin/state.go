package admin

import (
	"fmt"
	"strings"

	"github.com/tae/tae/internal/cluster/keystate"
)

// Unconfirmed begins the reason why a restored or copied node does not serve a keyset yet.
const Unconfirmed = "this directory was restored or copied"

// AwaitsConfirmation reports whether an epoch is not served for that reason.
func AwaitsConfirmation(k KeysetInfo) bool {
	return strings.HasPrefix(k.State, keystate.NotServed.Because(Unconfirmed))
}

// Outdated begins the reason why a node does not serve a retired epoch that it has from before a reshare.
const Outdated = "this node's share is not of the current generation"

// IsOutdated reports whether an epoch is not served for that reason.
func IsOutdated(k KeysetInfo) bool {
	return strings.HasPrefix(k.State, keystate.NotServed.Because(Outdated))
}

const awaitsApproval = "waits for `tae-node keyset accept "

// AwaitsApproval is a member's refusal to help with a repair before its operator agrees.
func AwaitsApproval(keyset, asker string) error {
	return fmt.Errorf("%s%s --from %s`", awaitsApproval, keyset, asker)
}

// IsAwaitingApproval reports whether a member's problem is that refusal.
func IsAwaitingApproval(problem string) bool { return strings.Contains(problem, awaitsApproval) }

// ProposalRefused precedes the reason in a member's refusal of a proposal. Nodes of other
// versions send it too, so it never changes.
const ProposalRefused = "proposal refused: "

// NotAutomatic precedes KeysetInfo.NotAutomatic in a member's response to a proposal that stays pending.
const NotAutomatic = "its operator must approve: "
