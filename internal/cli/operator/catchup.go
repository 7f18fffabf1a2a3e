package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tae/tae/internal/base/bulk"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
)

// CatchUp takes the steps after a restore that need no judgement, at the running node in dir. It confirms the backup
// key with code, waits for the members, and requests the keys that came after the backup.
// It overrides no confirmation, ends no hold, orders no erasure and approves nothing.
func CatchUp(ctx context.Context, dir, code string, wait time.Duration) error {
	unconfirmed := admin.ConfirmBackup(ctx, dir, code)
	if unconfirmed != nil {
		unconfirmed = fmt.Errorf("the backup key is not confirmed: %w", unconfirmed)
	}
	own, others, err := awaitMembers(ctx, dir, wait)
	if err != nil {
		return errors.Join(unconfirmed, err)
	}
	requested := lacking(own, others)
	for _, name := range requested {
		if _, err := admin.RepairKeyset(ctx, dir, name); err != nil {
			return errors.Join(unconfirmed, fmt.Errorf("keyset %s: %w", name, err))
		}
	}
	_, err = admin.CheckBackup(ctx, dir) // or doctor would report what the node is about to write
	if err == nil && len(requested) > 0 && len(unsettled(own, others)) == 0 {
		// Under auto_accept the keys may have come already, and now await the members' confirmation.
		own, others, err = awaitMembers(ctx, dir, wait)
	}
	if names := unsettled(own, others); len(names) > 0 {
		err = errors.Join(err, fmt.Errorf("too few members have confirmed this node's state of %s; it keeps asking them; "+
			"if they are lost too, see \"All nodes are lost\" in docs/recovery.md", bulk.Keysets(names)))
	}
	if i := slices.IndexFunc(others, stillStarting); i >= 0 {
		err = errors.Join(err, fmt.Errorf("%s is still starting, and may have keys that this node lacks; run `tae-node doctor` once it serves", others[i].Name))
	}
	return errors.Join(unconfirmed, err)
}

// stillStarting reports whether a member responds, but does not yet show which keys it will serve.
func stillStarting(n admin.NodeAnswer) bool {
	return slices.ContainsFunc(n.Keysets, func(k admin.KeysetState) bool { return k.Kind == keystate.Starting })
}

// awaitMembers returns the statuses once the node has heard from all members, or after wait.
func awaitMembers(ctx context.Context, dir string, wait time.Duration) (own []admin.KeysetInfo, others []admin.NodeAnswer, err error) {
	waiting, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	silent := func(n admin.NodeAnswer) bool { return n.Error != "" && n.Kind != admin.KindBlocked }
	err = Poll(waiting, time.Second, func() (_ bool, err error) {
		if others, err = admin.Look(ctx, dir, 0); err != nil {
			return false, err
		}
		status, err := admin.Status(ctx, dir)
		if err != nil {
			return false, err
		}
		own = status.Keysets
		heardAll := !slices.ContainsFunc(others, silent) && !slices.ContainsFunc(others, stillStarting)
		if !heardAll || len(unsettled(own, others)) > 0 {
			return false, nil
		}
		access, err := admin.AskAccess(ctx, dir, AccessWait)
		return err != nil || !access.Unconfirmed, nil // doctor reports an error
	})
	if errors.Is(err, ErrTimedOut) {
		err = nil
	}
	return own, others, err
}

// unsettled returns the keysets that await the members' confirmation. Nobody confirms one that they have deleted.
func unsettled(own []admin.KeysetInfo, others []admin.NodeAnswer) []string {
	deleted := missedDeletions(own, others)
	return admin.Names(own, func(k admin.KeysetInfo) bool {
		_, gone := deleted[k.Name]
		return !gone && !k.Leftover && (admin.AwaitsConfirmation(k) || k.Kind == keystate.Starting)
	})
}

// lacking returns the keysets with a damaged file, and those in which another node serves later keys than this one has.
func lacking(own []admin.KeysetInfo, others []admin.NodeAnswer) []string {
	newest, behind := map[string]serving.Epoch{}, map[string]bool{}
	for _, k := range own {
		if k.Kind == keystate.Damaged {
			behind[k.Name] = true
		} else if admin.Held(k) && k.ServingEpoch().After(newest[k.ID]) {
			newest[k.ID] = k.ServingEpoch()
		}
	}
	for _, other := range others {
		for _, k := range other.Keysets {
			theirs := serving.Epoch{Keyset: k.ID, Number: int(k.Epoch), Attempt: int(k.Attempt)}
			if (k.Kind == keystate.Active || k.Kind == keystate.Disabled) && theirs.After(newest[k.ID]) {
				behind[k.Name] = true
			}
		}
	}
	names, _ := ToRepair(own, others, func(name string) bool { return protocol.CheckName(name) == nil })
	return slices.DeleteFunc(names, func(name string) bool { return !behind[name] })
}
