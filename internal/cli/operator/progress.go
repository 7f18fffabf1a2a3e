package operator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// WithMissing describes the state of a keyset together with the members that it waits for.
func WithMissing(k *admin.KeysetInfo) string {
	missing := strings.Join(k.Missing, ", ")
	reason := strings.TrimPrefix(k.State, k.Kind.String())
	listed := func(member string) bool { return config.CheckName(member) == nil } // the node describes any other
	switch {
	case missing == "":
		return k.State
	case k.Kind == keystate.DestroyedHere && !slices.ContainsFunc(k.Missing, listed):
		return "destroyed by the remaining members; the disk of a removed node may still have its share" + reason
	case k.Kind == keystate.DestroyedHere:
		return "destroyed here; not yet confirmed by " + missing + reason
	case k.Kind == keystate.AbortedHere:
		return "aborted here; not yet confirmed by " + missing + reason
	case k.Kind == keystate.Repairing && len(approvers(k)) > 0:
		return "repairing: waiting for approval of " + strings.Join(approvers(k), ", ")
	case k.Kind == keystate.Repairing, k.Kind.Aborted():
		return k.State + "; waiting for " + missing
	}
	return k.State + " of " + missing
}

// approvers returns the members whose operators have yet to approve a repair.
func approvers(k *admin.KeysetInfo) []string {
	return slices.DeleteFunc(slices.Clone(k.Missing), func(member string) bool { return !admin.IsAwaitingApproval(k.Problems[member]) })
}

// repairProgress describes a repair at the node self, with a line for each member that
// has not helped.
func repairProgress(k *admin.KeysetInfo, self string) string {
	text := WithMissing(k)
	for _, member := range k.Missing {
		problem := k.Problems[member]
		if admin.IsAwaitingApproval(problem) {
			problem = fmt.Sprintf("run `tae-node keyset accept %s --from %s` there", k.Name, self)
		}
		text += "\n  " + member + ": " + problem
	}
	return text
}

// whyMissing says, as a predicate of a member, why it has not joined a proposal. It returns "" if
// the member is just slow.
func whyMissing(s *admin.NodeStatus, k *admin.KeysetInfo, member string) string {
	if why := whyAway(s, member); why != "" {
		return why
	}
	if _, why, found := strings.Cut(k.Problems[member], admin.NotAutomatic); found {
		return "needs its operator's approval, since " + why
	}
	switch {
	case k.Problems[member] != "":
		return "responds: " + k.Problems[member]
	case k.Kind == keystate.AwaitApproval, k.Kind == keystate.AwaitCommits:
		return "needs its operator's approval; `tae-node keyset list --pending` there shows how to give it"
	}
	return ""
}

// whyAway is whyMissing for the reasons that do not depend on a proposal.
func whyAway(s *admin.NodeStatus, member string) string {
	switch {
	case slices.ContainsFunc(s.Peers, func(p admin.PeerInfo) bool { return p.Name == member && p.Blocked }):
		return "is " + admin.BlockedText
	case slices.ContainsFunc(s.Peers, func(p admin.PeerInfo) bool { return p.Name == member && !p.Connected }):
		return "is unreachable, and every member must be online to change keys"
	}
	return ""
}

// waitsOf says for whom an attempt waits and why, with one line for each member.
func waitsOf(s *admin.NodeStatus, k *admin.KeysetInfo) (lines []string) {
	for _, member := range k.Missing {
		if why := whyMissing(s, k, member); why != "" {
			lines = append(lines, member+" "+why)
		}
	}
	if len(lines) == 0 && len(k.Missing) > 0 {
		return []string{WithMissing(k)}
	}
	return lines
}

// Waits explains the proposals and key generations among some of a node's keysets. Keysets that
// wait for the same reason share a line.
func Waits(s *admin.NodeStatus, keysets []admin.KeysetInfo) (lines []string) {
	names := map[string][]string{} // by reason
	for _, k := range keysets {
		var reasons []string
		switch {
		case k.Kind == keystate.Proposed && k.NotAutomatic != "":
			reasons = []string{"this node needs your approval, since " + k.NotAutomatic}
		case k.Kind.Generating(), k.Kind == keystate.AwaitApproval:
			reasons = waitsOf(s, &k)
		}
		for _, reason := range reasons {
			names[reason] = append(names[reason], k.Name)
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(names)) {
		lines = append(lines, fmt.Sprintf("keyset %s: %s", admin.Abridge(slices.Compact(names[reason]), ", "), reason))
	}
	return lines
}

// UnreachableMembers names the members of a keyset that do not respond to the node in dir within
// the time given, or returns "".
func UnreachableMembers(ctx context.Context, dir string, k *admin.KeysetInfo, within time.Duration) string {
	answers, err := admin.Look(ctx, dir, within)
	if err != nil {
		return "cannot tell whether all members are online: " + err.Error()
	}
	down := ""
	for _, a := range answers {
		if a.Error != "" && slices.Contains(k.Members, a.Name) {
			down += a.Name + " is unreachable; "
		}
	}
	if down == "" {
		return ""
	}
	s, _ := admin.Status(ctx, dir) // without it there is no remedy
	return down + "the proposal waits until every member is online" + lostRemedy(s, k)
}

// ReplaceAborts is the remedy for an epoch of which IsStuckEpoch is true.
const ReplaceAborts = "if a member is lost, `tae-node cluster replace` aborts this epoch and replaces it"

// lostRemedy returns a clause that names `cluster replace` if that command would abort the attempt.
func lostRemedy(s *admin.NodeStatus, k *admin.KeysetInfo) string {
	if !IsStuckEpoch(s, k) {
		return ""
	}
	return "; " + ReplaceAborts
}

// IsStuckEpoch reports whether k is a next epoch that waits for members and is not yet certified here.
func IsStuckEpoch(s *admin.NodeStatus, k *admin.KeysetInfo) bool {
	uncertified := []keystate.State{keystate.AwaitApproval, keystate.AwaitCommits, keystate.AwaitReveals, keystate.AwaitChecks}
	return slices.Contains(uncertified, k.Kind) && slices.ContainsFunc(s.Keysets, func(o admin.KeysetInfo) bool {
		return o.ID == k.ID && o.Epoch < k.Epoch && o.Kind == keystate.Active
	})
}
