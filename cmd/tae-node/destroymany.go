package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cli/operator"
	"github.com/tae/tae/internal/node/admin"
)

// A destroyTarget is the selected epochs of one keyset, with what may still need them.
type destroyTarget struct {
	name       string
	epochs     []uint16
	use        admin.EpochUse
	silent     []string // the members that did not respond
	unfinished error    // why destroying them is not enough
}

func destroyMany(c *cobra.Command, args []string, selected *epochRange, order *erasureFlags) error {
	if order.After == 0 && !order.Cancel {
		return exit.With(exit.Usage, errors.New("a pattern requires --after or --cancel; destroy at once only by name"))
	}
	if err := selected.check(c); err != nil {
		return err
	}
	s, err := selectKeysets(c, args, false)
	if err != nil {
		return err
	}
	names := admin.Names(s.keysets, admin.Held)
	if len(names) == 0 {
		return s.noMatch()
	}
	uses, err := s.epochUses(order)
	if err != nil {
		return err
	}
	ids := map[string]string{}
	for _, k := range s.keysets {
		if admin.Held(k) {
			ids[k.Name] = k.ID
		}
	}
	var targets []destroyTarget
	for _, name := range names {
		epochs, use := selected.retired(s.keysets, name), uses[ids[name]]
		if len(epochs) == 0 {
			fmt.Fprintf(cli.Notes(c), "keyset %s has no such retired epoch\n", name)
		}
		targets = append(targets, destroyTarget{name: name, epochs: epochs, use: use, silent: use.Unanswered})
	}
	return s.destroyAll(targets, order)
}

// epochUses returns, by keyset ID, what stands against an order.
func (s *selection) epochUses(order *erasureFlags) (map[string]admin.EpochUse, error) {
	if order.Cancel {
		return nil, nil
	}
	uses, err := admin.AskEpochUses(s.c.Context(), s.dir, s.pattern)
	if err != nil || uses != nil {
		return uses, adminExit(err)
	}
	printWarning(s.c, "the running node is of 0.9.0 or older, and cannot tell which epochs a store still uses; restart it with this version")
	return operator.UsesByStatus(s.status), nil
}

// destroyAll gives an order for the epochs that operator.PlanDestruction allows, and reports the others.
func (s *selection) destroyAll(targets []destroyTarget, order *erasureFlags) error {
	status, err := admin.ArchiveStatus(s.c.Context(), s.dir)
	if err != nil {
		return err
	}
	var outcomes []operator.Outcome
	skipped := false
	for _, t := range targets {
		plan := operator.Destruction{Epochs: t.epochs}
		if !order.Cancel {
			plan = operator.PlanDestruction(t.name, t.epochs, t.use, t.silent, s.flag(ignoreStores))
		}
		for _, warning := range plan.Warnings {
			printWarning(s.c, "keyset "+t.name+": "+warning)
		}
		for _, note := range plan.Notes {
			fmt.Fprintf(cli.Notes(s.c), "keyset %s: %s\n", t.name, note)
		}
		if len(plan.Epochs) > 0 && !order.Cancel {
			fmt.Fprintf(cli.Notes(s.c), "keyset %s\n", t.name)
			describeDestruction(s.c, s.dir, status, t.name, plan.Epochs, order)
		}
		for _, epoch := range plan.Epochs {
			info, err := admin.EraseEpoch(s.c.Context(), s.dir, t.name, epoch, order.Erasure)
			outcomes = append(outcomes, operator.Outcome{Name: t.name, Info: info, Err: err})
		}
		for _, err := range plan.Skipped {
			skipped = true
			outcomes = append(outcomes, operator.Outcome{Name: t.name, Err: err})
		}
		if t.unfinished != nil && !order.Cancel {
			outcomes = append(outcomes, operator.Outcome{Name: t.name, Err: t.unfinished})
		}
		if s.c.Context().Err() != nil {
			return errors.Join(s.c.Context().Err(), s.report(outcomes))
		}
	}
	if skipped {
		return exit.With(exit.Partial, s.report(outcomes)) // also if nothing was scheduled
	}
	return s.report(outcomes)
}
