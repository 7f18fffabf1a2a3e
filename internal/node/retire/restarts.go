package retire

import (
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/keysets"
	"github.com/tae/tae/internal/node/retire/rules"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/protocol"
)

// A copy of the directory and a recall each put the node's waits in doubt. The wait for an epoch then begins anew.
// That for a deletion is held, since nothing could undo it.

// reasonRecalling is the stop of a keyset while this node serves one of its destroyed epochs.
const reasonRecalling = "an epoch is recalled"

// restartCopiedWaits takes over the schedules of a directory that is not continuous.
func (k *Keeper) restartCopiedWaits() error {
	for t, s := range k.schedules.all() {
		switch {
		case s.awaitsPass():
			held := *s
			held.Copied = true // for the wait that follows
			k.schedules.set(t, &held)
		case s.held():
		case t.whole(): // it may have been held or cancelled since
			held := *s
			held.Hold = holdFor(holdCopied)
			k.schedules.set(t, &held)
		default:
			copied := s.begunAnew(k.now(), k.cfg.MinWait, "the node directory was restored or copied")
			copied.Copied = true
			k.schedules.set(t, copied)
		}
	}
	return k.schedules.save()
}

// restartRestoredWaits follows the restore of a backup directory.
func (k *Keeper) restartRestoredWaits() error {
	fsys := k.cfg.Records.FS()
	if !store.RestartWaits.In(fsys) {
		return nil
	}

	for _, h := range k.keys.Holdings() {
		for epoch := range h.Retired {
			t := target{h.Terms.Keyset, epoch}
			if wait := k.restoredWait(h, t, k.now().wall); wait != nil && !k.bound(t) {
				k.schedules.set(t, wait)
			}
		}
	}
	if err := k.schedules.save(); err != nil {
		return err
	}
	return store.RestartWaits.Done(fsys)
}

// restoredWait returns the unattended wait that a closed epoch probably had, or nil. It begins before the conditions
// of such a wait hold, so that a read from since on sets a hold. Its end still needs them all.
func (k *Keeper) restoredWait(h keysets.Holding, t target, since time.Time) *schedule {
	if k.open(h, t) || !k.unattended(h.Terms.Name) {
		return nil
	}
	wait := newSchedule(time.Duration(k.cfg.Rotation.DestroyAfter), poll{members: membersID(h.Terms)}, k.now())
	wait.Unattended = true
	wait.WasOpen = true
	wait.Ordered = since
	wait.obstacles = nil
	return wait
}

// NoteRecalls restarts the waits of the keysets with these recalled epochs, since a store that the inventory has missed
// may need the other retired epochs too.
func (k *Keeper) NoteRecalls(recalled map[protocol.KeysetID]admin.Target) error {
	archives := k.cfg.Archives()
	k.acting.Lock()
	defer k.acting.Unlock()
	defer k.poke()

	for t, s := range k.schedules.all() {
		r, ok := recalled[t.keyset]
		if !ok || s.held() {
			continue
		}
		why := fmt.Sprintf(holdRecalled, r.Epoch)
		if archives && !t.whole() {
			k.schedules.set(t, s.begunAnew(k.now(), k.cfg.MinWait, why))
			continue
		}

		held := *s
		held.Hold = holdFor(why)
		k.schedules.set(t, &held)
		err := k.cfg.Audit("hold", r.Keyset, int(t.epoch), why)
		k.cfg.Logger.Warn("destruction held", zap.String("keyset", r.Keyset), zap.Uint16("epoch", t.epoch), zap.String("reason", why), zap.Error(err))
	}
	return k.schedules.save()
}

// recallStop returns the obstacle that a recall is to the keyset's unattended waits, if one is in force.
func (k *Keeper) recallStop(keyset protocol.KeysetID) []obstacle {
	if !k.cfg.Recalling(keyset) {
		return nil
	}
	return []obstacle{{Cause: causeRecall, Reason: reasonRecalling, Stop: true}}
}

// awaitedCoverage lists what the last review has found against a wait from a copy, but would not against an order.
func (k *Keeper) awaitedCoverage(s *schedule) (list []obstacle) {
	for _, o := range s.obstacles {
		if o.Kind == rules.Uncovered || o.Kind == rules.Held {
			list = append(list, obstacle{Cause: causeHeld, Reason: o.Reason, Wait: k.waitFor(s)})
		}
	}
	return list
}
