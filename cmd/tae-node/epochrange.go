package main

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

// epochRange has the flags of commands that act on one epoch, or on all before one.
type epochRange struct {
	epoch, before uint16
	json          bool
	withAborted   bool            // also select aborted attempts, which may hold keys
	completed     map[uint16]bool // the selected epochs that must have keys
}

func (r *epochRange) flags(c *cobra.Command) {
	f := c.Flags()
	f.Uint16Var(&r.epoch, "epoch", 0, "the epoch")
	f.Uint16Var(&r.before, "before", 0, "all epochs below this one, instead of --epoch")
	f.BoolVar(&r.json, "json", false, "print one JSON object, or an array with --before")
}

func (r *epochRange) check(c *cobra.Command) error {
	if c.Flags().Changed("epoch") == c.Flags().Changed("before") {
		return exit.With(exit.Usage, errors.New("exactly one of --epoch and --before is required"))
	}
	return nil
}

// retired is resolve for one of many keysets, which need not all have the same epochs.
func (r *epochRange) retired(rows []admin.KeysetInfo) (epochs []uint16) {
	for _, k := range rows {
		succeeds := func(o admin.KeysetInfo) bool { return o.ID == k.ID && o.Epoch > k.Epoch && o.Kind == keystate.Active }
		unserved := k.Kind == keystate.NotServed && slices.ContainsFunc(rows, succeeds) // as when t members have destroyed it
		retired := k.Kind == keystate.Retired || k.Kind == keystate.Closed || unserved
		if retired && (k.Epoch == r.epoch || k.Epoch < r.before) {
			epochs = append(epochs, k.Epoch)
		}
	}
	return slices.Compact(epochs)
}

// resolve returns the selected epochs in ascending order.
func (r *epochRange) resolve(c *cobra.Command, dir, name string) (epochs []uint16, err error) {
	if err := r.check(c); err != nil {
		return nil, err
	}
	if c.Flags().Changed("epoch") {
		return []uint16{r.epoch}, nil
	}
	s, err := admin.Status(c.Context(), dir)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(s.Keysets, func(k admin.KeysetInfo) bool { return k.Name == name && k.Kind == keystate.Active })
	if i < 0 {
		return nil, exit.With(exit.Epoch, fmt.Errorf("keyset %s has no active epoch on this node; see `tae-node keyset list`, and use --epoch", name))
	}
	active := s.Keysets[i]
	if r.before > active.Epoch {
		return nil, exit.With(exit.Usage, fmt.Errorf("--before %d includes epoch %d, which is active; nothing was changed", r.before, active.Epoch))
	}
	r.completed = map[uint16]bool{}
	for _, k := range s.Keysets {
		gone := k.Kind == keystate.Destroyed || k.Kind == keystate.DestroyedHere || k.Kind.Aborted() && !r.withAborted
		if k.ID == active.ID && k.Epoch > 0 && k.Epoch < r.before && !gone {
			epochs = append(epochs, k.Epoch)
			r.completed[k.Epoch] = r.completed[k.Epoch] || !k.Kind.Aborted()
		}
	}
	return slices.Compact(epochs), nil
}

// apply acts on each epoch and prints the results. One failure does not stop the others.
func (r *epochRange) apply(c *cobra.Command, epochs []uint16, act func(epoch uint16) (*admin.KeysetInfo, error)) error {
	if c.Flags().Changed("epoch") {
		info, err := act(r.epoch)
		if err != nil {
			return adminExit(err)
		}
		return printKeyset(c, info, r.json)
	}
	done := []admin.KeysetInfo{}
	var failed, printErr error
	for _, epoch := range epochs {
		switch info, err := act(epoch); {
		case err == nil:
			done = append(done, *info)
		case r.completed[epoch] || !errors.Is(err, admin.ErrUnknownKeyset):
			failed = errors.Join(failed, fmt.Errorf("epoch %d: %w", epoch, err))
		}
	}
	switch {
	case r.json:
		printErr = cli.PrintJSON(c.OutOrStdout(), done)
	case len(done) > 0:
		printErr = printKeysets(c.OutOrStdout(), done)
	case failed == nil:
		fmt.Fprintf(cli.Notes(c), "this node holds no keys before epoch %d\n", r.before)
	}
	if failed != nil && len(done) > 0 {
		return exit.With(exit.Partial, failed)
	}
	return adminExit(errors.Join(failed, printErr))
}
