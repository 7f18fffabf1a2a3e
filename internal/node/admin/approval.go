package admin

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/tae/tae/internal/cluster/keystate"
)

// An Approval identifies exactly what an operator has seen: a proposal, or else a member's
// request for a repair. Another proposal that has arrived since is not approved in its place.
type Approval struct {
	Keyset      string `json:"keyset"`
	From        string `json:"from"`
	Proposal    string `json:"proposal,omitempty"` // KeysetInfo.Proposal
	LeaversGone bool   `json:"leavers_gone,omitempty"`
}

// Approve gives an approval to the node that runs in dir.
func Approve(ctx context.Context, dir string, a Approval) (*KeysetInfo, error) {
	return ask[KeysetInfo](ctx, dir, http.MethodPost, "/approvals", a)
}

// Pending reports whether an entry awaits this node's operator.
func Pending(k KeysetInfo) bool {
	return k.Kind == keystate.Proposed || len(k.RepairsAsked) > 0
}

// ProposedAsNew reports whether an entry is a new keyset that awaits this node's operator.
func ProposedAsNew(k KeysetInfo) bool {
	return k.Kind == keystate.Proposed && k.Epoch == 1 && k.Version == 1
}

// A Request awaits this node's operator.
type Request struct {
	Approval
	Text string
	// Sensitive is set if it hands out shares of existing keys or changes the form of the certificates.
	Sensitive bool
}

// Requests returns what an entry asks of the operator.
func Requests(k KeysetInfo) (list []Request) {
	for _, member := range k.RepairsAsked {
		list = append(list, Request{Approval{Keyset: k.Name, From: member}, RepairText(member), true})
	}
	if k.Kind != keystate.Proposed {
		return list
	}
	return []Request{{Approval{Keyset: k.Name, From: k.Proposer, Proposal: k.Proposal}, ProposalText(k), k.ChangesHolders || k.NewEra || k.UpgradeClients}}
}

// RepairText says what approving a member's repair does.
func RepairText(member string) string { return "send " + member + " its lost shares" }

// ProposalText says what a pending proposal is for.
func ProposalText(k KeysetInfo) string {
	what := fmt.Sprintf("epoch %d", k.Epoch)
	switch {
	case k.ChangesHolders:
		what = "NEW MEMBERS OR THRESHOLD"
	case k.NewEra:
		what = "NEW ERA with " + what
	case k.Epoch == 1 && k.Version == 1:
		what = "new " + k.Suite + " keyset"
	case k.Generation > 1:
		what += fmt.Sprintf(", generation %d", k.Generation)
	}
	text := fmt.Sprintf("%s, %d of %s, proposed by %s", what, k.T, strings.Join(k.Members, ","), k.Proposer)
	if k.UpgradeClients {
		text += "; " + UpgradeClientsNote
	}
	return text
}

// UpgradeClientsNote explains KeysetInfo.UpgradeClients.
const UpgradeClientsNote = "several epochs are reshared for the first time"
