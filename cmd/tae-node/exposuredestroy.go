package main

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cli/operator"
	"github.com/tae/tae/internal/node/admin"
)

// exposedTo is the flag that selects keysets and epochs by a former member.
const exposedTo = "exposed-to"

// ignoreStores is the flag that closes epochs which are known to be in use.
const ignoreStores = "ignore-stores"

// exposure returns the selected keysets of which the node of --exposed-to may have shares.
func (s *selection) exposure() (*admin.Exposure, error) {
	e, err := admin.AskExposure(s.c.Context(), s.dir, s.c.Flag(exposedTo).Value.String())
	if err != nil {
		return nil, adminExit(err)
	}
	if e.Key == "" {
		return nil, exit.With(exit.Usage, errors.New(e.Advice))
	}
	e.Keysets = slices.DeleteFunc(e.Keysets, func(k admin.KeysetExposure) bool { return !s.matches(k.Name) })
	if len(e.Keysets) == 0 {
		return nil, exit.With(exit.Epoch, fmt.Errorf("%s never was a member of a keyset that matches %.80q", e.Node, s.pattern))
	}
	return e, nil
}

// destroyExposed schedules the destruction of the retired epochs that a former member had.
func destroyExposed(c *cobra.Command, args []string, order *erasureFlags) error {
	if c.Flags().Changed("epoch") || c.Flags().Changed("before") {
		return exit.With(exit.Usage, errors.New("--exposed-to selects the epochs; omit --epoch and --before"))
	}
	if order.After == 0 && !order.Cancel {
		return exit.With(exit.Usage, errors.New("--exposed-to requires --after or --cancel"))
	}
	order.KeepHold = !order.Cancel && !order.again
	s, err := selectKeysets(c, args, false)
	if err != nil {
		return err
	}
	s.announceSurvey()
	e, err := s.exposure()
	if err != nil {
		return err
	}
	if !order.Cancel {
		printWarning(c, e.JointExposure())
	}
	deleted, err := operator.AskMissedDeletions(c.Context(), s.dir, s.keysets)
	if err != nil {
		return err
	}
	var targets []destroyTarget
	for _, k := range e.Keysets {
		if operator.EndsByDeletion(k, deleted) {
			cli.Warnf(c.ErrOrStderr(), "left out %s, which other members have deleted, and whose deletion is scheduled here; `tae-node doctor` says if anything prevents that", k.Name)
			continue
		}
		targets = append(targets, destroyTarget{name: k.Name, epochs: k.Retired, use: k.EpochUse, silent: k.Silent, unfinished: operator.CheckRenewed(e.Node, k)})
	}
	open := func(t destroyTarget) bool { return len(t.epochs) > 0 || t.unfinished != nil }
	if !slices.ContainsFunc(targets, open) {
		fmt.Fprintf(cli.Notes(c), "this node has no retired epoch left that %s had\n", e.Node)
	}
	if order.again {
		waits, running := operator.SchedulesOf(s.keysets), 0
		for i, t := range targets {
			targets[i].epochs = waits.Stopped(t.name, t.epochs)
			running += len(t.epochs) - len(targets[i].epochs)
		}
		if running > 0 {
			fmt.Fprintf(cli.Notes(c), "running waits that stay as they are: %d\n", running)
		}
	}
	return s.destroyAll(newKeysetNotes(c, len(targets)), targets, order)
}

// confirmWaits asks before an order for exposed or held epochs ends a hold, or ends a wait at once.
func (s *selection) confirmWaits(targets []admin.Target, order *erasureFlags) error {
	waits, terminal := operator.SchedulesOf(s.keysets), operator.StandardTerminal(s.c.ErrOrStderr())
	switch {
	case order.held:
		return s.confirmHeld(terminal, targets, order)
	case order.again:
		return waits.ConfirmRestart(terminal, targets, order.yes)
	case order.KeepHold: // every other order starts its waits anew
		return waits.ConfirmShortening(terminal, targets, order.After, time.Now(), order.yes)
	}
	return nil
}
