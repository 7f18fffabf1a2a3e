package operator

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tae/tae/internal/base/bulk"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/node/admin"
)

// selectedEpochs are those of one keyset, with what may still need them.
type selectedEpochs struct {
	keyset     string
	epochs     []uint16
	aborted    []uint16 // see EpochRange.Named
	overridden []uint16 // those whose order, which --held restarts, had --ignore-stores
	use        admin.EpochUse
	unfinished error // why destroying them is not enough

	awaitsDeletion bool
}

// IsPattern reports whether an argument stands for any number of keysets.
func IsPattern(arg string) bool { return strings.ContainsAny(arg, "*?[") }

// NoMatch is the error for a pattern that selects no keyset.
func NoMatch(pattern string) error {
	return exit.With(exit.Epoch, fmt.Errorf("no keyset matches %.80q; see `tae-node keyset list`", pattern))
}

// selectEpochs returns the selected epochs, by keyset. own has the node's entries of the matching keysets.
func (d Destruction) selectEpochs(ctx context.Context, own []admin.KeysetInfo) (selected []selectedEpochs, err error) {
	switch {
	case d.ExposedTo != "":
		return d.selectExposed(ctx, own) // the exposure has the uses
	case d.Held:
		selected, err = d.selectHeld(own)
	case d.Named():
		selected, err = d.selectNamed(own)
	default:
		selected, err = d.selectRetired(own)
	}
	if err != nil || len(selected) == 0 || d.Order.Cancel {
		return selected, err
	}

	d.announceSurvey(own)
	uses, err := admin.AskEpochUses(ctx, d.Dir, d.Keysets)
	if err != nil {
		return nil, err
	}
	byName := map[string]admin.EpochUse{}
	for _, k := range own {
		if use, ok := uses[k.ID]; ok {
			byName[k.Name] = use
		}
	}
	for i, s := range selected {
		selected[i].use = byName[s.keyset]
	}
	return selected, nil
}

// announceSurvey precedes a request about all selected keysets, which cannot show its progress.
func (d Destruction) announceSurvey(own []admin.KeysetInfo) {
	if count := len(admin.Names(own, admin.Held)); count > bulk.Many {
		fmt.Fprintf(d.Notes, "asking the members which stores use the epochs of %d keysets\n", count)
	}
}

func (d Destruction) selectNamed(own []admin.KeysetInfo) ([]selectedEpochs, error) {
	if d.atOnce() && !d.Yes && !d.Epochs.Below { // a range has only epochs that exist
		if err := d.Terminal.CheckDestroyable(d.Keysets, d.Epochs.Epoch, own); err != nil {
			return nil, err
		}
	}
	epochs, aborted, err := d.Epochs.Named(d.Keysets, own)
	if err != nil {
		return nil, err
	}
	if len(epochs) == 0 {
		fmt.Fprintf(d.Notes, "this node holds no keys before epoch %d\n", d.Epochs.Epoch)
	}
	return []selectedEpochs{{keyset: d.Keysets, epochs: epochs, aborted: aborted}}, nil
}

func (d Destruction) selectRetired(own []admin.KeysetInfo) (selected []selectedEpochs, err error) {
	rows := rowsByName(own)
	for _, name := range admin.Names(own, admin.Held) {
		selected = append(selected, selectedEpochs{keyset: name, epochs: d.Epochs.retired(rows[name])})
	}
	if len(selected) == 0 {
		return nil, NoMatch(d.Keysets)
	}
	return selected, nil
}

func (d Destruction) selectHeld(own []admin.KeysetInfo) (selected []selectedEpochs, err error) {
	if len(own) == 0 {
		return nil, NoMatch(d.Keysets)
	}
	held, _ := HeldByReads(own)
	waits := SchedulesOf(own)
	for _, name := range slices.Sorted(maps.Keys(held)) {
		guarded := func(epoch uint16) bool { return !waits[admin.Target{Keyset: name, Epoch: epoch}].IgnoreStores }
		overridden := slices.DeleteFunc(slices.Clone(held[name]), guarded)
		selected = append(selected, selectedEpochs{keyset: name, epochs: held[name], overridden: overridden})
	}
	if len(selected) == 0 {
		fmt.Fprintln(d.Notes, "these keysets have no wait on this node that --held restarts; `tae-node keyset list` shows any other holds")
	}
	return selected, nil
}

func (d Destruction) selectExposed(ctx context.Context, own []admin.KeysetInfo) (selected []selectedEpochs, err error) {
	d.announceSurvey(own)
	e, err := admin.AskExposure(ctx, d.Dir, d.ExposedTo)
	e, err = exposureOf(d.Keysets, e, err)
	if err != nil {
		return nil, err
	}
	if joint := e.JointExposure(); joint != "" && !d.Order.Cancel {
		cli.Warnf(d.Terminal.Out, "%s", joint)
	}
	deleted, err := AskMissedDeletions(ctx, d.Dir, own)
	if err != nil {
		return nil, err
	}

	rows := rowsByName(own)
	for _, k := range e.Keysets {
		if EndsByDeletion(k, deleted) {
			cli.Warnf(d.Terminal.Out, "left out %s, which other members have deleted, and whose deletion is scheduled here; "+
				"`tae-node doctor` says if anything prevents that", k.Name)
			continue
		}
		use := k.EpochUse
		use.Unanswered = k.Silent
		selected = append(selected, selectedEpochs{
			keyset: k.Name, epochs: k.Retired, use: use, unfinished: CheckRenewed(e.Node, k),
			awaitsDeletion: awaitsDeletion(k, rows[k.Name]),
		})
	}
	open := func(s selectedEpochs) bool { return len(s.epochs) > 0 || s.unfinished != nil }
	if !slices.ContainsFunc(selected, open) {
		fmt.Fprintf(d.Notes, "this node has no retired epoch left that %s had\n", e.Node)
	}
	if d.Again {
		d.leaveRunningWaits(selected, SchedulesOf(own))
	}
	return selected, nil
}

// awaitsDeletion reports whether an eviction's only step is to wait for the keyset's deletion. own has the keyset's entries.
func awaitsDeletion(k admin.KeysetExposure, own []admin.KeysetInfo) bool {
	return k.Step == admin.StepWait && slices.ContainsFunc(own, func(e admin.KeysetInfo) bool { return e.Deletion != nil })
}

func (d Destruction) leaveRunningWaits(selected []selectedEpochs, waits Schedules) {
	running := 0
	for i, s := range selected {
		selected[i].epochs = waits.Stopped(s.keyset, s.epochs)
		running += len(s.epochs) - len(selected[i].epochs)
	}
	if running > 0 {
		fmt.Fprintf(d.Notes, "running waits that stay as they are: %d\n", running)
	}
}

// AskExposureToRenew returns the keysets that match a valid pattern, and of which a node may have shares. Where
// this node has no record of that, it takes a single member's word.
func AskExposureToRenew(ctx context.Context, dir, node, pattern string) (*admin.Exposure, error) {
	e, err := admin.AskExposureToRenew(ctx, dir, node)
	return exposureOf(pattern, e, err)
}

// exposureOf narrows a node's response to the keysets that match a valid pattern.
func exposureOf(pattern string, e *admin.Exposure, err error) (*admin.Exposure, error) {
	if errors.Is(err, admin.ErrUsage) {
		return nil, exit.With(exit.Usage, err)
	}
	if err != nil {
		return nil, err
	}
	if e.Key == "" {
		return nil, exit.With(exit.Usage, errors.New(e.Advice))
	}

	e.Keysets = slices.DeleteFunc(e.Keysets, func(k admin.KeysetExposure) bool { return !matches(pattern, k.Name) })
	if len(e.Keysets) == 0 {
		return nil, exit.With(exit.Epoch, fmt.Errorf("%s never was a member of a keyset that matches %.80q", e.Node, pattern))
	}
	return e, nil
}
