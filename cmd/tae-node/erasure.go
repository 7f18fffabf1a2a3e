package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cli/operator"
)

// addErasureFlags adds the flags of the commands that erase keys.
func addErasureFlags(c *cobra.Command, e *operator.Erasure) *cobra.Command {
	f := c.Flags()
	f.DurationVar(&e.Order.After, "after", 0, "destroy the keys after this long without use, such as 30d")
	f.BoolVar(&e.Order.Cancel, "cancel", false, "keep the keys: end this node's wait, and stop those of all members until you order it again")
	f.BoolVar(&e.Order.Now, "now", false, "override destroy.min_wait; without --after, destroy at once")
	f.BoolVar(&e.Yes, "yes", false, "do not ask for confirmation")
	return dirFlag(c, &e.Dir)
}

// beginErasure checks those flags, and connects the order with the operator.
func beginErasure(c *cobra.Command, e *operator.Erasure) error {
	switch {
	case c.Flags().Changed("after") && e.Order.After <= 0:
		return exit.With(exit.Usage, errors.New("--after must be positive"))
	case e.Order.Cancel && (e.Order.After != 0 || e.Order.Now):
		return exit.With(exit.Usage, errors.New("--cancel cannot be combined with --after or --now"))
	}
	e.Terminal = operator.StandardTerminal(c.ErrOrStderr())
	e.Notes = cli.Notes(c)
	return nil
}

// reportErasure prints the result of an order. If that has a single target, --json prints an object, and no array.
func reportErasure(c *cobra.Command, e operator.Erasure, r operator.Receipt, single bool) error {
	s := &selection{c: c}
	report := s.report
	if single {
		report = s.reportSingle
	}
	err := report(r.Outcomes)

	explainCancellation(c, e.Order, r.Outcomes...)
	if len(r.Unkept) > 0 {
		cli.Warnf(c.ErrOrStderr(), "this order has ended a cancellation or a hold in keyset %s; to keep those keys, give their names to `tae-node keyset %s --cancel`",
			strings.Join(r.Unkept, ", "), c.Name())
	}

	if r.Inventory != "" {
		fmt.Fprintln(cli.Notes(c), r.Inventory)
	}

	switch {
	case c.Context().Err() != nil:
		return errors.Join(c.Context().Err(), err)
	case r.Skipped:
		return exit.With(exit.Partial, err) // also if nothing was ordered
	}
	return err
}

// reportSingle is report for one target, which may have been skipped for several reasons.
func (s *selection) reportSingle(outcomes []operator.Outcome) error {
	var failures []error
	for _, o := range outcomes {
		if o.Err == nil {
			return printKeyset(s.c, o.Info, s.flag("json"))
		}
		failures = append(failures, o.Err)
	}
	return adminExit(errors.Join(failures...))
}
