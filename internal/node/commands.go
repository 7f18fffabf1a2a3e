package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/keysets"
)

// An operator's commands. keysets.Manager documents each in full.

// List describes all keysets that this node knows, sorted by name.
func (n *Node) List() []admin.KeysetInfo {
	list := n.backups.List()
	for i := range list {
		n.markFollowed(&list[i])
	}
	return list
}

// Create proposes a keyset.
func (n *Node) Create(k admin.NewKeyset) (admin.KeysetInfo, error) {
	return n.keysets.Create(k)
}

// Accept accepts the pending proposal for a keyset.
func (n *Node) Accept(name string, leaversGone bool) (admin.KeysetInfo, error) {
	return n.keysets.Accept(name, leaversGone)
}

// AcceptFrom accepts the proposal or the repair of the named member.
func (n *Node) AcceptFrom(proposer, name string, leaversGone bool) (admin.KeysetInfo, error) {
	return n.keysets.AcceptFrom(proposer, name, leaversGone)
}

// Abort aborts the running attempt or repair, or rejects a proposal.
func (n *Node) Abort(name string) (admin.KeysetInfo, error) {
	return n.keysets.Abort(name)
}

// Retry repeats an aborted proposal.
func (n *Node) Retry(name string) (admin.KeysetInfo, error) {
	return n.keysets.Retry(name)
}

// Rotate proposes the next epoch.
func (n *Node) Rotate(name string) (admin.KeysetInfo, error) {
	return n.keysets.Rotate(name)
}

// NewEra proposes the next epoch where it begins a new era.
func (n *Node) NewEra(ctx context.Context, name string) (admin.KeysetInfo, error) {
	return n.keysets.NewEra(ctx, name)
}

// CloseEpoch disables decryption under a retired epoch, or with undo enables it.
func (n *Node) CloseEpoch(name string, epoch uint16, undo bool) (admin.KeysetInfo, error) {
	if undo {
		return n.keeper.Reopen(name, epoch)
	}
	return n.keysets.CloseEpoch(name, epoch, false)
}

// Destroy irreversibly erases this node's keys of a retired epoch.
func (n *Node) Destroy(name string, epoch uint16) (admin.KeysetInfo, error) {
	if err := n.keeper.CheckWait(admin.Erasure{}); err != nil {
		return admin.KeysetInfo{}, err
	}
	return n.keysets.Destroy(name, epoch, keysets.Destruction{})
}

// Reshare proposes new shares of a TAE3 keyset.
func (n *Node) Reshare(name string, to admin.NewSharing) (admin.KeysetInfo, error) {
	return n.keysets.Reshare(name, to)
}

// ReplaceMember proposes a node in place of a lost member of a TAE1 keyset. It is for
// test clusters, and needs no confirmation of a second replacement.
func (n *Node) ReplaceMember(name string, who admin.Newcomer) (admin.KeysetInfo, error) {
	who.AcceptExposure = true
	return n.keysets.ReplaceMember(name, who)
}

// Repair begins to recover lost keys; List shows the progress.
func (n *Node) Repair(name string) (admin.KeysetInfo, error) {
	for _, k := range n.keysets.SelectNamed(map[string]bool{name: true}) {
		if k.Kind == keystate.Deleted { // a member that is late may still have the keys
			return admin.KeysetInfo{}, fmt.Errorf("%w: %s is deleted", admin.ErrUnknownKeyset, name)
		}
	}
	return n.keysets.Repair(name)
}

// Serve serves a keyset without the confirmation of other members, and ends the wait for their
// confirmation of the clients and rights.
func (n *Node) Serve(name string) (admin.KeysetInfo, error) {
	info, err := n.keysets.Serve(name)
	if errors.Is(err, admin.ErrUnknownKeyset) || !n.access.Confirm() || err == nil {
		return info, err
	}
	for _, k := range n.List() { // only the clients and rights were waiting
		if k.Name == name && k.Serving {
			info = k
		}
	}
	return info, nil
}

// AllowDecryptions raises the decryption budget of a lattice object.
func (n *Node) AllowDecryptions(name, object string, more uint32) (admin.KeysetInfo, error) {
	return n.keysets.AllowDecryptions(name, object, more)
}
