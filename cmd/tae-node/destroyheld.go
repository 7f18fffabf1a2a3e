package main

import (
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/base/bulk"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/operator"
	"github.com/tae/tae/internal/node/admin"
)

// destroyHeld restarts the waits that reads have held.
func destroyHeld(c *cobra.Command, args []string, order *erasureFlags) error {
	s, err := selectKeysets(c, args, false)
	if err != nil {
		return err
	}
	if len(s.keysets) == 0 {
		return s.noMatch()
	}
	held, shortest := operator.HeldByReads(s.keysets)
	if len(held) == 0 {
		if s.status.Software != cli.Software() {
			printWarning(c, "the running node has another version, and one up to 0.15.0 does not say which holds come from reads; restart it with this version")
		}
		fmt.Fprintln(cli.Notes(c), "these keysets have no wait on this node that --held restarts; `tae-node keyset list` shows any other holds")
		return nil
	}

	order.Restart = true
	order.After = max(order.After, shortest)
	uses, err := s.epochUses(order)
	if err != nil {
		return err
	}
	ids := map[string]string{}
	for _, k := range s.keysets {
		if k.HeldByRead() {
			ids[k.Name] = k.ID
		}
	}

	var targets []destroyTarget
	for _, name := range slices.Sorted(maps.Keys(held)) {
		use := uses[ids[name]]
		targets = append(targets, destroyTarget{name: name, epochs: held[name], use: use, silent: use.Unanswered})
	}
	return s.destroyAll(newKeysetNotes(c, len(targets)), targets, order)
}

// confirmHeld asks the members about the reads and the passes, and then the operator.
func (s *selection) confirmHeld(terminal operator.Terminal, targets []admin.Target, order *erasureFlags) error {
	var keysets []admin.Target
	for _, t := range targets {
		keysets = append(keysets, admin.Target{Keyset: t.Keyset})
	}
	keysets = slices.Compact(keysets)

	usages := map[string]*admin.Usage{}
	progress := bulk.Progress(cli.Notes(s.c), "asking the members")
	admin.AskUsages(s.c.Context(), s.dir, keysets, func(t admin.Target, u *admin.Usage, err error) {
		if err == nil { // otherwise no pass is known
			usages[t.Keyset] = u
		}
		progress(len(usages), len(keysets))
	})
	if err := s.c.Context().Err(); err != nil {
		return err
	}
	return operator.SchedulesOf(s.keysets).ConfirmHeld(terminal, targets, order.After, usages, order.yes)
}
