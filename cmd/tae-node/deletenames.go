package main

import (
	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cli/operator"
	"github.com/tae/tae/internal/node/admin"
)

// deleteListed is `keyset delete --names`.
func deleteListed(c *cobra.Command, file string, deletion operator.Deletion) error {
	if err := deletion.Check(); err != nil {
		return exit.With(exit.Usage, err)
	}
	names, err := cli.ReadNames(file, c.InOrStdin())
	if err != nil {
		return err
	}
	before, err := admin.Status(c.Context(), deletion.Dir)
	if err != nil {
		return err
	}
	outcomes, err := deletion.Run(c.Context(), names)
	if err != nil {
		return err
	}
	err = (&selection{c: c}).report(outcomes)
	explainCancellation(c, deletion.Order, outcomes...)
	warnOfEndedHolds(c, before.Keysets, outcomes)
	if c.Context().Err() != nil {
		return err
	}
	return exit.With(exit.Partial, err) // also if every keyset was skipped
}
