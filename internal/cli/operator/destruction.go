package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tae/tae/internal/base/bulk"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
)

// A Destruction schedules, cancels or carries out the destruction of retired epochs, at one node.
type Destruction struct {
	Erasure
	Keysets string // a name or a valid pattern

	// Held and ExposedTo each select the epochs in place of Epochs.
	Epochs    EpochRange
	Held      bool   // those whose wait a read has held
	ExposedTo string // those of which this former member had a share
	Again     bool   // with ExposedTo: restart the stopped waits, and leave the running ones alone

	IgnoreStores bool
}

// Named reports whether the operator has given both the keyset and its epochs.
func (d Destruction) Named() bool { return !IsPattern(d.Keysets) && !d.Held && d.ExposedTo == "" }

func (d Destruction) check() error {
	switch {
	case d.Named():
		return protocol.CheckName(d.Keysets)
	case d.Held || !d.atOnce():
		return nil
	case d.ExposedTo != "":
		return errors.New("--exposed-to requires --after or --cancel")
	}
	return errors.New("a pattern requires --after or --cancel; destroy at once only by name")
}

// Run selects the epochs, leaves out those that may still have objects, asks the operator where that is
// necessary, and gives the order. It has changed nothing if it returns an error.
func (d Destruction) Run(ctx context.Context) (Receipt, error) {
	if err := d.check(); err != nil {
		return Receipt{}, exit.With(exit.Usage, err)
	}
	status, err := admin.Status(ctx, d.Dir)
	if err != nil {
		return Receipt{}, err
	}
	own := matching(d.Keysets, status.Keysets)
	d.Order = d.completeOrder(own)

	selected, err := d.selectEpochs(ctx, own)
	if err != nil {
		return Receipt{}, err
	}

	out := NewKeysetNotes(d.Notes, d.Terminal.Out, len(selected))
	targets, receipt := d.plan(out, selected)
	usages, err := d.describe(ctx, out, targets)
	if err != nil {
		return Receipt{}, err
	}

	if err := d.confirm(own, targets, usages); err != nil {
		return Receipt{}, err
	}

	outcomes := d.order(ctx, selected, targets)
	if !d.Named() && !d.Again && !d.Held {
		receipt.Unkept = NoLongerKept(own, outcomes)
	}
	receipt.Outcomes = append(outcomes, receipt.Outcomes...)
	return receipt, nil
}

// completeOrder adds what the kind of selection means for the waits and holds that exist.
func (d Destruction) completeOrder(own []admin.KeysetInfo) admin.Erasure {
	order := d.Order
	order.KeepHold = d.ExposedTo != "" && !order.Cancel && !d.Again
	order.IgnoreStores = d.IgnoreStores && order.After != 0
	if d.Held {
		_, shortest := HeldByReads(own)
		order.Restart = true
		order.After = max(order.After, shortest)
	}
	return order
}

// plan returns the epochs that get the order. The receipt has the failures that are known already.
func (d Destruction) plan(out *KeysetNotes, selected []selectedEpochs) (targets []admin.Target, r Receipt) {
	for _, s := range selected {
		plan := d.planKeyset(s)
		prefix := "keyset " + s.keyset + ": "
		if d.Named() {
			prefix = ""
		} else if len(s.epochs) == 0 && d.ExposedTo == "" {
			out.notef(s.keyset, "keyset %s has no such retired epoch", s.keyset)
		}
		for _, warning := range plan.Warnings {
			out.Warnf(s.keyset, "%s%s", prefix, warning)
		}
		for _, note := range plan.Notes {
			out.notef(s.keyset, "%s%s", prefix, note)
		}

		for _, epoch := range plan.Epochs {
			targets = append(targets, admin.Target{Keyset: s.keyset, Epoch: epoch})
		}
		if plan.NeedsInventory && r.Inventory == "" {
			r.Inventory = firstInventory(s.keyset, s.use.UnlistedWriters)
		}
		for _, err := range plan.Skipped {
			r.Skipped = true
			r.Outcomes = append(r.Outcomes, Outcome{Name: s.keyset, Err: err})
		}
		if s.unfinished != nil && !d.Order.Cancel {
			r.Outcomes = append(r.Outcomes, Outcome{Name: s.keyset, Err: s.unfinished})
		}
	}
	return targets, r
}

// confirm asks before an order erases keys at once, or ends holds that the operator has not named.
func (d Destruction) confirm(own []admin.KeysetInfo, targets []admin.Target, usages map[string]*admin.Usage) error {
	waits := SchedulesOf(own)
	switch {
	case len(targets) == 0:
		return nil
	case d.Held:
		return waits.ConfirmHeld(d.Terminal, targets, d.Order.After, usages, d.Yes)
	case d.Again:
		return waits.ConfirmRestart(d.Terminal, targets, d.Yes)
	case d.Order.KeepHold: // every other order starts its waits anew
		return waits.ConfirmShortening(d.Terminal, targets, d.Order.After, time.Now(), d.Yes)
	case !d.atOnce():
		return nil
	}

	first, last := targets[0].Epoch, targets[len(targets)-1].Epoch
	which := fmt.Sprint("epoch ", first)
	if len(targets) > 1 {
		which = fmt.Sprintf("%d epochs (%d to %d)", len(targets), first, last)
	}
	return d.confirmByName(which, d.Keysets, "Objects still under these keys can then be read only by a recall, which needs the archives of t members.")
}

func (d Destruction) order(ctx context.Context, selected []selectedEpochs, targets []admin.Target) (outcomes []Outcome) {
	aborted := map[admin.Target]bool{}
	for _, s := range selected {
		for _, epoch := range s.aborted {
			aborted[admin.Target{Keyset: s.keyset, Epoch: epoch}] = true
		}
	}

	ordered, all := map[string]bool{}, len(keysetsOf(targets))
	progress := bulk.Progress(d.Notes, "giving the orders")
	d.give(ctx, admin.Batch{Targets: targets, Order: d.Order}, func(t admin.Target, info *admin.KeysetInfo, err error) {
		progress(len(ordered), all)
		ordered[t.Keyset] = true
		if aborted[t] && errors.Is(err, admin.ErrUnknownKeyset) {
			return
		}
		if err != nil && d.Named() && d.Epochs.Below {
			err = fmt.Errorf("epoch %d: %w", t.Epoch, err)
		}
		outcomes = append(outcomes, Outcome{Name: t.Keyset, Info: info, Err: err})
	})
	return outcomes
}

// keysetsOf returns the keysets of some epochs, which are grouped by keyset.
func keysetsOf(epochs []admin.Target) (keysets []admin.Target) {
	for _, t := range epochs {
		keysets = append(keysets, admin.Target{Keyset: t.Keyset})
	}
	return slices.Compact(keysets)
}
