package node

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/audit"
	"github.com/tae/tae/internal/node/keysets"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/protocol"
)

// Problems returns why this node is not ready. The list is empty if all its keysets are
// served, each has a quorum, and the audit record can be written. Disabled and withdrawn keysets do not count.
func (n *Node) Problems() []admin.Problem {
	var auditErr error
	if n.cfg.Audit != nil {
		auditErr = n.cfg.Audit.Writable()
	}
	if auditErr == audit.ErrStalled { // the keysets may be locked by somebody who waits for that disk
		return []admin.Problem{{About: admin.AboutAudit, Reason: auditErr.Error() + "; check the disk or its mount", Local: true}}
	}
	problems := []admin.Problem{}
	for _, k := range n.keysets.Snapshot() {
		if p := n.keysetProblem(k); p != nil && !n.withdrawn(k) {
			problems = append(problems, *p)
		}
	}
	if hold := n.access.Hold(); hold != nil && len(n.servedTerms()) > 0 {
		problems = append(problems, admin.Problem{About: "clients and rights", Reason: hold.Text, Local: false})
	}
	if n.keysets.Corrupted() {
		problems = append(problems, admin.Problem{About: "key memory", Reason: protocol.ErrCorruptKeys.Text + "; " + corruptionRemedy, Local: true})
	}
	if err := n.ledger.Err(); err != nil {
		problems = append(problems, admin.Problem{About: "counts of decryptions", Reason: err.Error(), Local: true})
	}
	if auditErr != nil {
		problems = append(problems, admin.Problem{About: admin.AboutAudit, Reason: auditErr.Error() + "; decryption and rotation are disabled until it is writable; check disk space and permissions", Local: true})
	}
	return problems
}

// An outage records whether the last probe found problems.
type outage struct {
	mu        sync.Mutex
	confirmed bool
}

// recheckPause is the time between two looks at an outage that is not yet confirmed.
const recheckPause = 200 * time.Millisecond

// confirm returns what look finds, but asks the other nodes again before it first reports any problem, for
// serving.CompletionSpread. Their statuses are seconds old, so two nodes that restart in turn seem to be down together,
// and a keyset that they have just deleted seems lost.
// An outage that lasts causes no further delay and no further requests.
func (o *outage) confirm(look func() []admin.Problem, askAgain func()) []admin.Problem {
	o.mu.Lock()
	defer o.mu.Unlock()
	problems := look()
	// The time counts from here, because a look can wait seconds for the very ceremonies that cause the problem.
	deadline := time.Now().Add(serving.CompletionSpread)
	for len(problems) > 0 && !o.confirmed && time.Now().Before(deadline) {
		askAgain()
		time.Sleep(recheckPause)
		problems = look()
	}
	o.confirmed = len(problems) > 0
	return problems
}

// keysetProblem returns why an epoch makes this node unready, or nil.
func (n *Node) keysetProblem(k keysets.Status) *admin.Problem {
	about := "keyset " + k.Name
	switch {
	case k.Kind == keystate.Damaged:
		return &admin.Problem{About: about, Kind: admin.ProblemDamaged, Reason: k.State, Local: true}
	case k.Disabled: // on purpose, and the other keysets need this node
	case k.Newest && !k.Loaded:
		reason := fmt.Sprintf("the latest epoch on this node, %d, is not served (%s)", k.Epoch, k.State)
		return &admin.Problem{About: about, Kind: admin.ProblemBehind, Reason: reason, Local: true}
	case k.Newest && !k.Serving:
		// Not local: the other members end the wait, and a restart does not.
		return &admin.Problem{About: about, Kind: k.ProblemKind(), Reason: k.State, Local: false}
	case k.Kind == keystate.Active && n.reachable(k) < k.T:
		return &admin.Problem{About: about, Reason: n.tooFew(k), Local: false}
	}
	return nil
}

// withdrawn reports whether enough other members have disabled or deleted the keyset of which k is the newest
// epoch. One that is down counts with its last status, so that its restart during an erasure is no outage.
// Leftover keys that this node is going to erase need no such status, which a restore of the deleters takes away.
func (n *Node) withdrawn(k keysets.Status) bool {
	if k.Newest && k.Leftover && n.follows(&k.KeysetInfo) {
		return true
	}
	return k.Newest && serving.Of(k.ServingEpoch(), n.monitor.lastHeard(k.Members)).WithdrawnFrom(k.T, k.Leftover)
}

// tooFew returns which members are missing for a quorum.
func (n *Node) tooFew(k keysets.Status) string {
	var missing []string
	if !n.auditor.records() {
		missing = append(missing, "this node (cannot write its audit log)")
	} else if n.keysets.Corrupted() {
		missing = append(missing, "this node (keys corrupted in memory)")
	}
	peers, members := n.otherMembers(k)
	for i, m := range members {
		switch {
		case m.Reason == serving.Serves:
		case peers[i].Err != nil:
			missing = append(missing, peers[i].Name+" ("+peers[i].Err.Error()+")")
		default:
			missing = append(missing, peers[i].Name+" (reachable, but does not serve this epoch)")
		}
	}
	return fmt.Sprintf("no quorum: %d of its members serve epoch %d, %d are needed; missing: %s", n.reachable(k), k.Epoch, k.T, strings.Join(missing, ", "))
}

// reachable returns how many members serve the active epoch, including this node.
func (n *Node) reachable(k keysets.Status) int {
	_, members := n.otherMembers(k)
	count := members.Count(serving.Serves)
	if k.Serving && k.Loaded && n.auditor.records() && !n.keysets.Corrupted() && n.access.Hold() == nil {
		count++
	}
	return count
}

// otherMembers returns the last responses of the other members of an epoch, and the verdict on each.
func (n *Node) otherMembers(k keysets.Status) (peers []peer.Report, members serving.Members) {
	var reports []serving.Report
	for _, p := range n.monitor.watched() {
		if slices.Contains(k.Members, p.Name) {
			peers = append(peers, p)
			reports = append(reports, p.Serving)
		}
	}
	members = serving.Of(k.ServingEpoch(), reports)
	for i, m := range members {
		if m.Outdated(peers[i].Asked, k.Completed) {
			members[i].Reason = serving.Serves
		}
	}
	return peers, members
}
