package retire

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tae/tae/internal/base/units"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/keysets"
	"github.com/tae/tae/internal/node/usage"
)

// Limits of a wait.
const (
	shortestWait = time.Second
	longestWait  = 3650 * 24 * time.Hour
)

func (k *Keeper) named(name string) (keysets.Holding, error) {
	list := slices.DeleteFunc(k.keys.Holdings(), func(h keysets.Holding) bool { return h.Terms.Name != name })
	switch {
	case len(list) == 0:
		return keysets.Holding{}, fmt.Errorf("%w: %s", admin.ErrUnknownKeyset, name)
	case len(list) > 1:
		return keysets.Holding{}, fmt.Errorf("%w: %d keysets are named %s", admin.ErrUsage, len(list), name)
	case list[0].Deleted:
		return keysets.Holding{}, fmt.Errorf("%w: %s is deleted", admin.ErrUnknownKeyset, name)
	}
	return list[0], nil
}

// CheckWait returns why this node does not accept an order's wait.
func (k *Keeper) CheckWait(e admin.Erasure) error {
	switch {
	case e.Cancel:
	case e.After != 0 && (e.After < shortestWait || e.After > longestWait):
		return fmt.Errorf("%w: --after must be between %v and %s", admin.ErrUsage, shortestWait, units.FormatDuration(longestWait))
	case e.After < k.cfg.MinWait && !e.Now:
		return fmt.Errorf("%w: destroy.min_wait requires --after %s or more; --now overrides it", admin.ErrUsage, units.FormatDuration(k.cfg.MinWait))
	}
	return nil
}

// Schedule starts the wait for a retired epoch, in place of an earlier wait or hold, or
// cancels it.
func (k *Keeper) Schedule(ctx context.Context, name string, epoch uint16, e admin.Erasure) error {
	h, err := k.named(name)
	if err != nil {
		return err
	}
	switch _, retired := h.Retired[epoch]; {
	case retired:
		return k.order(ctx, h, epoch, e)
	case epoch == h.Terms.Epoch:
		return fmt.Errorf("%w: epoch %d is active; run `tae-node keyset rotate %s` first", admin.ErrUsage, epoch, name)
	case slices.Contains(h.Erased, epoch) && !e.Cancel:
		return nil
	}
	return fmt.Errorf("%w: this node holds no retired epoch %d of keyset %s", admin.ErrUnknownKeyset, epoch, name)
}

// Delete is Schedule for a whole keyset. Without a wait it erases the keys at once.
func (k *Keeper) Delete(ctx context.Context, name string, e admin.Erasure) error {
	h, err := k.named(name)
	switch {
	case err != nil:
		return err
	case e.After != 0, e.Cancel:
		return k.order(ctx, h, usage.AllEpochs, e)
	case !e.Now:
		return fmt.Errorf("%w: a deletion requires --after or --now", admin.ErrUsage)
	}
	k.acting.Lock()
	defer k.acting.Unlock()
	return k.keys.Delete(h.Terms.Keyset)
}

func (k *Keeper) order(ctx context.Context, h keysets.Holding, epoch uint16, e admin.Erasure) error {
	if err := k.CheckWait(e); err != nil {
		return err
	}
	t := target{h.Terms.Keyset, epoch}
	if e.Cancel {
		return k.cancel(t, false)
	}
	p := k.poller().poll(ctx, h.Terms, epoch, forWait)
	if err := ctx.Err(); err != nil {
		return err
	}
	k.acting.Lock()
	defer k.acting.Unlock()
	defer k.poke()
	if e.KeepHold {
		return k.startUnlessHeld(h, t, p, e)
	}
	s := newSchedule(e.After, p, k.now())
	s.WithoutBackup = e.WithoutBackup
	if err := k.start(h, t, s); err != nil {
		return err
	}
	k.evidence.change(t.keyset, func(e *evidence) { e.dropHold(epoch) }) // the operator has answered it
	k.storeEvidence(t.keyset)
	return nil
}

// startUnlessHeld carries out an order that overrides no member's hold. A wait that is under way
// keeps its baselines, so that a read which no poll has seen yet still sets one. Callers hold acting.
func (k *Keeper) startUnlessHeld(h keysets.Holding, t target, p poll, e admin.Erasure) error {
	s := *cmp.Or(k.schedules.standing(t), newSchedule(e.After, p, k.now()))
	if s.Hold != "" || slices.ContainsFunc(p.responses, func(m response) bool { return m.Held }) {
		text := fmt.Sprintf("epoch %d stays held (%s); `tae-node keyset usage %s` says what to do", t.epoch, cmp.Or(s.Hold, "on another member"), h.Terms.Name)
		if t.whole() {
			text = fmt.Sprintf("its deletion stays held (%s); if nothing needs the keyset, each operator schedules it again with `tae-node keyset delete %s --after %s`",
				cmp.Or(s.Hold, "on another member"), h.Terms.Name, units.FormatDuration(e.After))
		}
		return &admin.Error{Kind: admin.ErrUsage, Text: text}
	}
	if t.whole() { // a shorter wait could be over already, and delete a whole list at once
		e.After = max(e.After, s.After)
	}
	s.After = e.After
	s.WithoutBackup = e.WithoutBackup
	s.ended = time.Time{}
	return k.start(h, t, &s)
}

// start stores a new schedule and closes its target. Callers hold acting.
func (k *Keeper) start(h keysets.Holding, t target, s *schedule) error {
	before := k.schedules.get(t)
	s.WasOpen = k.open(h, t) || before != nil && before.WasOpen
	k.schedules.set(t, s)
	if err := k.schedules.save(); err != nil {
		k.schedules.set(t, before)
		return err
	}
	return k.setOpen(h, t, false)
}

// cancel ends a wait and sets a hold. It opens the target if the wait closed it, or if
// reopen is set.
func (k *Keeper) cancel(t target, reopen bool) error {
	k.acting.Lock()
	defer k.acting.Unlock()
	h, ok := k.keys.Holding(t.keyset)
	if !ok || erased(h, t) {
		return fmt.Errorf("%w: the keys are already destroyed", admin.ErrUnknownKeyset)
	}
	before := k.schedules.get(t)
	switch {
	case !t.whole():
		k.schedules.set(t, &schedule{Hold: "cancelled or reopened by the operator"})
	case before != nil:
		// Nothing deletes a keyset by itself, but auto_accept could follow others who do.
		k.holdRetired(h, "the keyset's deletion was cancelled")
		k.schedules.set(t, nil)
	}
	if err := k.schedules.save(); err != nil {
		return fmt.Errorf("the cancellation will not survive a restart: %w", err)
	}
	if reopen || before != nil && before.WasOpen {
		if err := k.setOpen(h, t, true); err != nil {
			return err
		}
	}
	if deletion := k.schedules.get(target{t.keyset, usage.AllEpochs}); deletion != nil && deletion.Hold == "" {
		return fmt.Errorf("%w: the keyset's deletion will still erase this epoch; run `tae-node keyset delete %s --cancel`", admin.ErrUsage, h.Terms.Name)
	}
	return nil
}

// Reopen allows decryption under a closed epoch again, and holds its destruction.
func (k *Keeper) Reopen(name string, epoch uint16) (admin.KeysetInfo, error) {
	h, _ := k.named(name) // CloseEpoch explains what is missing
	if _, retired := h.Retired[epoch]; retired {
		if err := k.cancel(target{h.Terms.Keyset, epoch}, false); err != nil {
			return admin.KeysetInfo{}, err
		}
	}
	return k.keys.CloseEpoch(name, epoch, true)
}

// SetDisabled refuses or allows all client operations on a keyset. Allowing them cancels a
// deletion.
func (k *Keeper) SetDisabled(name string, disabled bool) error {
	h, err := k.named(name)
	if err != nil {
		return err
	}
	if !disabled {
		return k.cancel(target{h.Terms.Keyset, usage.AllEpochs}, true)
	}
	k.acting.Lock()
	defer k.acting.Unlock()
	return k.disabled.set(h.Terms.Keyset, true)
}

func erased(h keysets.Holding, t target) bool {
	_, retired := h.Retired[t.epoch]
	return h.Deleted || !retired && slices.Contains(h.Erased, t.epoch)
}

// open reports whether the target still serves decryption here.
func (k *Keeper) open(h keysets.Holding, t target) bool {
	if t.whole() {
		return !k.Disabled(t.keyset)
	}
	return !h.Retired[t.epoch].Closed
}

func (k *Keeper) setOpen(h keysets.Holding, t target, open bool) error {
	if t.whole() {
		return k.disabled.set(t.keyset, !open)
	}
	_, err := k.keys.CloseEpoch(h.Terms.Name, t.epoch, open)
	return err
}
