package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli/bootstrap"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cluster/config"
)

func setupCommand() *cobra.Command {
	var n bootstrap.Node
	c := &cobra.Command{
		Use:   "setup --name NAME --addr HOST:PORT --backup-recipient FILE",
		Short: "Set up a node of a new cluster, with the recommended settings",
		Long: `Create this node, start it, admit the first application, and create its keyset. Every operator
runs this command, and the application's owner runs "tae-client setup". The node gets full
checks, backups and an access file. The suite is tae1 with at least 3t-2 nodes, as at 2 of 4,
and otherwise tae3.

First run "tae-node backup keygen" on your own computer, and copy only the recipient to the node.
As root under systemd, with the default paths, the command starts the service. Otherwise it
prints the command that runs the node. It writes NAME.pub, which you need for a restore.`,
		Example: `  tae-node backup keygen -o n1-backup.key > n1.recipient    # on your own computer
  tae-node setup --name n1 --addr n1.example.org:7700 --backup-recipient n1.recipient`,
	}
	f := c.Flags()
	f.StringVar(&n.Name, "name", "", "the node's name (required)")
	f.StringVar(&n.Addr, "addr", "", "`HOST:PORT` at which the other machines reach the node (required)")
	f.StringVar(&n.Recipient, "backup-recipient", "", "what \"tae-node backup keygen\" printed, or a `FILE` with it (required)")
	for _, name := range []string{"name", "addr", "backup-recipient"} {
		_ = c.MarkFlagRequired(name)
	}
	f.StringVar(&n.Dir, "dir", bootstrap.ServicePaths.Dir, "the node's directory; another one requires --passphrase-file and --backup-dir")
	f.StringVar(&n.Passphrase, "passphrase-file", bootstrap.ServicePaths.Passphrase, "file with the passphrase of the node's keys, generated if missing")
	f.StringVar(&n.Backups, "backup-dir", bootstrap.ServicePaths.Backups, "where the node keeps an encrypted copy of its keys")
	f.StringVar(&n.Terms.Cluster, "cluster", "prod", "the cluster's name")
	f.IntVar(&n.Terms.N, "nodes", 4, "number of nodes, 3 to 9")
	f.IntVar(&n.Terms.T, "threshold", 2, "number of nodes that decrypt, and of operators who approve; 2 to a majority")
	f.StringVar(&n.Ops, "ops", "", "`HOST:PORT` that serves metrics and health checks without authentication")
	f.BoolVar(&n.Spare, "spare", false, "only create the node and NAME.pub, to replace a member of an existing cluster")
	return bootstrap.Command(c, func(ctx context.Context, d *bootstrap.Dialogue) error {
		if err := resolveSetupFlags(c, &n); err != nil {
			return exit.With(exit.Usage, err)
		}
		return setupExit(n.Run(ctx, d))
	})
}

// resolvePaths makes a node's paths absolute.
func resolvePaths(c *cobra.Command, p *bootstrap.Paths) (err error) {
	for _, path := range []*string{&p.Dir, &p.Passphrase, &p.Backups} {
		if *path == "" {
			return errors.New("--dir, --passphrase-file and --backup-dir must not be empty")
		}
		if *path, err = filepath.Abs(*path); err != nil {
			return err
		}
	}
	if given := c.Flags().Changed; p.Dir != bootstrap.ServicePaths.Dir && (!given("passphrase-file") || !given("backup-dir")) {
		return errors.New("another --dir requires --passphrase-file and --backup-dir, so that no two nodes share them")
	}
	return nil
}

// resolveSetupFlags makes the paths absolute, reads the recipient, and checks the flags that init has too.
func resolveSetupFlags(c *cobra.Command, n *bootstrap.Node) error {
	if err := resolvePaths(c, &n.Paths); err != nil {
		return err
	}
	o := initOptions{dir: n.Dir, newPassphrase: n.Passphrase, backup: config.Backup{Dir: n.Backups, Recipients: []string{n.Recipient}}}
	if err := o.checkBackup(); err != nil {
		return fmt.Errorf("%w; check --backup-dir, and that --backup-recipient names a readable file", err)
	}
	n.Recipient = o.backup.Recipients[0]
	if err := config.CheckOps(n.Ops); err != nil {
		return fmt.Errorf("--ops: %w", err)
	}
	return nil
}
