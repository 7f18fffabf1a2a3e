package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/operator"
	"github.com/tae/tae/internal/node/admin"
)

// ensureKeyset is `keyset create --ensure`.
func ensureKeyset(c *cobra.Command, dir string, k admin.NewKeyset, w waiting) error {
	creation := operator.Creation{Dir: dir, Keyset: k, Deadline: time.Now().Add(w.timeout)}
	creation.OnWait = func(reason string) { fmt.Fprintln(cli.Notes(c), reason) }
	created, err := creation.Run(c.Context())
	if err != nil {
		return adminExit(err)
	}
	info := created.Keyset
	if created.Changed && created.Step == admin.StepApprove {
		printApproved(c, info)
	}
	if created.Step != admin.StepNone {
		adviseOnTerms(c, dir, info)
		w.timeout = operator.TimeLeft(creation.Deadline)
		if info, err = w.await(c, dir, info); err != nil {
			return err
		}
	}
	if w.json {
		return cli.PrintJSON(c.OutOrStdout(), struct {
			*admin.KeysetInfo
			Changed bool `json:"changed"`
		}{info, created.Changed})
	}
	cli.NoteChange(c, created.Changed, "keyset "+k.Name)
	return printKeyset(c, info, false)
}
