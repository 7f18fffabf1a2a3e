package admin

import (
	"context"
	"net/http"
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
	i := new(KeysetInfo)
	return i, call(ctx, dir, http.MethodPost, "/approvals", a, i)
}

// Pending reports whether an entry awaits this node's operator.
func Pending(k KeysetInfo) bool {
	return ParseState(k.State) == StateProposed || len(k.RepairsAsked) > 0
}
