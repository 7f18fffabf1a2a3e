package access

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/access/rules"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/peer"
	"github.com/tae/tae/protocol"
)

// ErrOvertaken refuses a command that was prepared for another version than the one in force.
var ErrOvertaken = errors.New("another version has come into force meanwhile; run the command again")

func refusal(format string, args ...any) error {
	return &admin.Error{Kind: admin.ErrUsage, Text: fmt.Sprintf(format, args...)}
}

// Approve signs a version at the operator's command, in place of any approval that is waiting. It
// reports whether that is new. It fails with admin.ErrNotCounted if enough members approve without this node.
func (k *Keeper) Approve(ctx context.Context, t peer.Transport, order admin.AccessApproval) (changed bool, err error) {
	if k.cfg.Required == 0 {
		return false, refusal("this node has no access_approvals")
	}
	d, err := ParseDocument("the access file", order.File, k.cfg.Required)
	if err != nil {
		return false, err
	}
	approvers := k.approversWithout(ctx, t)
	if ctx.Err() != nil { // the operator has given up, which has also cut the search short
		return false, ctx.Err()
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	changed, err = k.sign(d, order, approvers)
	if err == nil && !order.DryRun && k.history.Dropped != nil { // the command has printed the note
		read := k.history
		read.Dropped = nil
		k.remember(read)
	}
	return changed, err
}

// sign carries out Approve. approvers are the members that do without this node. Callers hold mu.
func (k *Keeper) sign(d Document, order admin.AccessApproval, approvers []rules.Key) (changed bool, err error) {
	if d.Version == k.state.InForce.Version || d.Version == k.state.Waiting.Version {
		return false, nil
	}
	if err := k.checkApproval(d.Version, order); err != nil {
		return false, err
	}
	if approvers != nil {
		return false, &admin.Error{Kind: admin.ErrNotCounted, Text: fmt.Sprintf("this node does not sign, since %s serve a keyset without it, "+
			"and would not count its approval; have members of every keyset approve the file, which then applies here too", k.listNames(approvers))}
	}
	if order.DryRun {
		return false, nil
	}
	if err := k.cfg.Audit("access-approve", "", 0, describe(d.Version)); err != nil {
		return false, fmt.Errorf("command refused: cannot write the audit log: %w", err)
	}
	d.Signatures = []rules.Signature{rules.Sign(k.cfg.Key, k.cfg.Cluster, d.Version)}
	next := k.state
	next.Waiting = d
	// Nobody may see a signature that a crash could make this node forget.
	if err := next.Save(k.cfg.Records.FS()); err != nil {
		return false, fmt.Errorf("the approval cannot be stored; another operator can give it: %w", err)
	}
	k.state, k.unsaved = next, nil
	k.publish()
	k.peers.announce()
	k.Wake()
	return true, nil
}

// checkApproval returns why the node does not sign next. Callers hold mu.
func (k *Keeper) checkApproval(next rules.Version, order admin.AccessApproval) error {
	inForce, keysets := k.state.InForce.Version, k.cfg.Keysets()
	if k.starting() || k.state.Unconfirmed && len(keysets) > 0 {
		return errors.New("the version in force is not known yet: " + k.Hold().Text)
	}
	if order.Base != inForce.File {
		return ErrOvertaken
	}
	signer := rules.Signer{InForce: inForce, Waiting: k.state.Waiting.Version, Skip: order.Skip, Now: time.Now().Unix()}
	if err := signer.CheckNext(next); err != nil {
		return refusal("%v", err)
	}
	for _, t := range keysets {
		if rules.CutOff(inForce, next, t.T) {
			return refusal("keyset %s has threshold %d, so a version with %d approvals would give no client a right there; "+
				"set access_approvals to %[2]d on all nodes, and restart them", t.Name, t.T, next.Approvals)
		}
	}
	w := k.view(keysets, k.peers.latest())
	if len(keysets) == 0 && w.IsSpare() {
		return refusal("this node has no share, so its approval would not count; run the command on a member")
	}
	if len(w.Voters) < next.Approvals {
		return refusal("a version needs %d approvals, but only those of %s count here, since the other nodes are blocked or lack one of this node's keysets",
			next.Approvals, k.listNames(w.Voters))
	}
	return nil
}

// Confirm ends the wait for other members at the operator's word, and reports whether the node waited.
// A version that only non-members vouch for stays provisional: with this node's report, one faulty
// member could put it in force everywhere.
func (k *Keeper) Confirm() (waited bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	keysets := k.cfg.Keysets()
	if !k.state.Unconfirmed || len(keysets) == 0 {
		return false
	}
	k.cfg.Logger.Warn("serving by operator override, without confirmation of the clients and rights from other members")
	next := k.state
	next.Unconfirmed = false
	next.Provisional = !k.view(keysets, k.peers.latest()).TrustsOwn()
	k.change(next)
	noted := k.history
	noted.Overridden = true
	k.remember(noted)
	k.Wake()
	return true
}

// Leave makes the node go by its own files again, into which the caller has written the version
// with this hash. The caller has checked AccessStatus.Outdated.
func (k *Keeper) Leave(written config.Hash) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if written != k.state.InForce.File || k.starting() || k.state.Unconfirmed && len(k.cfg.Keysets()) > 0 {
		return ErrOvertaken
	}
	if err := k.cfg.Audit("access-leave", "", 0, describe(k.state.InForce.Version)); err != nil {
		return fmt.Errorf("command refused: cannot write the audit log: %w", err)
	}
	k.change(k.state.Left())
	return k.unsaved
}

// CheckThreshold refuses a new keyset or a reshare under which the version in force would give no
// right. base is nil for a new keyset.
//
// Rule THRESHOLD.
func CheckThreshold(approvals int, t *protocol.Terms, base *protocol.Certificate) error {
	raised := base == nil || t.T > base.T
	if approvals == 0 || !raised || t.T <= approvals {
		return nil
	}
	return refusal("the clients and rights in force have %d approvals, so they would not apply to a keyset with threshold %d; "+
		"first set access_approvals to %[2]d on all nodes, restart them, and approve a new version", approvals, t.T)
}
