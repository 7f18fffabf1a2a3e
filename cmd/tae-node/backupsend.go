package main

import (
	"cmp"
	"errors"
	"fmt"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/base/bulk"
	"github.com/tae/tae/internal/base/units"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/node/transfer"
)

const transferExample = "  tae-node backup send n1-backup --identity n1-backup.key --node-key n1.pub |\n    ssh root@n1 tae-node backup receive"

func backupSendCommand() *cobra.Command {
	o := restoreOptions{sending: true}
	var ops string
	c := &cobra.Command{
		Use:   "send DIR --identity KEY --node-key PUBLIC",
		Short: "Restore a node through a pipe to its machine",
		Long: `Verify a copy of a backup directory, and write the node to standard output, for "tae-node
backup receive". The output has the node's identity, its live shares and a new passphrase, so
it must be a pipe or a socket. It has neither the backup key nor a decrypted archived epoch.

A signature does not prove that a backup is the latest, so check what is shown. The command
asks only once the other end is reading, and so after any question of ssh. It sums up large
families of keysets whose files are all valid; "tae-node backup verify" lists each.

If a shipment was interrupted, the copy can have a keyset's next epoch without its list.
--partial then restores that epoch as the active one.`,
		Example: transferExample,
		RunE: func(c *cobra.Command, args []string) error {
			signal.Ignore(syscall.SIGPIPE) // which would end the command without a message
			err := o.send(c, args[0], ops)
			if errors.Is(err, syscall.EPIPE) {
				return exit.With(exit.Input, errors.New("the other end has closed the pipe; see its error"))
			}
			return backupDirExit(err)
		},
	}
	o.add(c)
	f := c.Flags()
	f.StringArrayVar(&o.addresses, "address", nil, "NAME=HOST:PORT, a node's new address; repeatable")
	f.StringVar(&ops, "ops", "", "`HOST:PORT` that serves metrics and health checks on the new machine (default: as in the backup)")
	f.BoolVar(&o.partial, "partial", false, "restore what is valid although other files are not; both commands then exit with 20")
	f.BoolVar(&o.yes, "yes", false, "do not ask for confirmation")
	_ = c.MarkFlagRequired("node-key")
	return c
}

func (o *restoreOptions) send(c *cobra.Command, dir, ops string) error {
	out := c.OutOrStdout()
	c.SetOut(c.ErrOrStderr())
	if !cli.IsPipe(out) {
		return exit.With(exit.Usage, errors.New("the output has the node's keys and their passphrase, and must not be stored; pipe it to `tae-node backup receive`"))
	}
	if o.nodeKey == "" {
		return exit.With(exit.Usage, errors.New("--node-key is empty"))
	}
	if err := config.CheckOps(ops); err != nil {
		return exit.With(exit.Usage, fmt.Errorf("--ops: %w", err))
	}
	backup, err := o.open(dir)
	if err != nil {
		return err
	}
	defer backup.Close()
	stream, err := transfer.Begin(out, !o.yes)
	if err != nil {
		return err
	}
	backup.Progress = bulk.Progress(cli.Notes(c), "verifying")
	r, results, err := o.plan(c, backup)
	if err != nil {
		return err
	}
	if r.Settings.Ops = cmp.Or(ops, r.Settings.Ops); r.Settings.Ops != "" {
		fmt.Fprintf(c.OutOrStdout(), "ops: %s (if the new machine lacks this address, give --ops)\n", r.Settings.Ops)
	}
	if len(o.addresses) > 0 {
		printWarning(c, movedNodeWarning)
	}
	written := backup.Node.Written
	fmt.Fprintf(c.OutOrStdout(), "check the date: this backup was written %s, %s ago, and lacks whatever has changed since\n",
		written.Format(time.RFC3339), units.FormatDuration(max(time.Since(written), 0).Round(time.Minute)))
	const question = "Is the old node off, is this the latest backup, and are these the right recipients and rights?"
	if err := cmp.Or(confirmByTyping(c, o.yes, question, backup.Node.Name), c.Context().Err()); err != nil {
		return err
	}
	invalid, _ := failures(results)
	backup.Progress = bulk.Progress(cli.Notes(c), "restoring")
	if err := r.Send(c.Context(), stream, transfer.Summary{Code: backup.CodeForRestore(results), Invalid: invalid}, store.DefaultSealCost); err != nil {
		return err
	}
	return partialBackup(invalid)
}

// partialBackup is the result of both ends, since a pipe hides the sender's exit code.
func partialBackup(invalid int) error {
	if invalid == 0 {
		return nil
	}
	return exit.With(exit.Partial, fmt.Errorf("invalid files in the backup: %d; compare `tae-node keyset list` on the restored node with the other members", invalid))
}
