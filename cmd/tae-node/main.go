// Command tae-node runs and administers one node of a threshold encryption cluster.
package main

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/node/store"
)

func main() { cli.Main(root(), 0, subjects...) }

// subjects are the flags whose last value must not replace an earlier one.
var subjects = []cli.Subject{
	{Command: "keyset destroy", With: "cancel", Flags: []string{"epoch", "before", exposedTo}, Rule: cli.RunsEach},
	{Command: "keyset delete", With: "cancel", Flags: []string{"names"}, Rule: cli.RunsEach},
	{Command: "keyset recall", With: "cancel", Flags: []string{"epoch"}, Rule: cli.RunsEach},
	// To reopen every epoch would let clients decrypt more than the last value does.
	{Command: "keyset close", With: "undo", Flags: []string{"epoch", "before"}, Rule: cli.Refused},
}

func root() *cobra.Command {
	c := &cobra.Command{
		Use:   "tae-node",
		Short: "Run and administer one node of a threshold encryption cluster",
		Long: `Run and administer one node of a threshold encryption cluster.

Most commands work on a node's directory (--dir). A running node is administered
over a Unix socket in that directory, never over the network.

Start with "tae-node setup" on real machines, or with "tae-node dev" to try it on one.`,
		Example: `  tae-node dev --recommended --dir cluster
  tae-node status --dir cluster/n1`,
	}
	cli.QuietFlag(c)
	cli.AddSection(c, "Setup", setupCommand(), initCommand(), descriptorCommand(), configCommand())
	cli.AddSection(c, "Operation", runCommand(), clusterCommand(), keysetCommand(), backupCommand(), shareCommand(), passphraseCommand(), accessCommand(), clientCommand(), policyCommand())
	cli.AddSection(c, "Diagnostic", statusCommand(), consoleCommand(), doctorCommand(), auditCommand())
	cli.AddSection(c, "Development", devCommand(), demoCommand())
	c.AddCommand(cli.VersionCommand(), cli.ManCommand())
	return c
}

// dirFlag adds the flag --dir, which every command needs.
func dirFlag(c *cobra.Command, dir *string) *cobra.Command {
	c.Flags().StringVar(dir, "dir", "", "the node's directory (required)")
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if *dir == "" {
			return exit.With(exit.Usage, errors.New("--dir is required"))
		}
		err := run(cmd, args)
		if errors.Is(err, store.ErrPassphrase) {
			return withHint(err, nodePassphraseHint(*dir))
		}
		return err
	}
	return c
}

// printWarning prints a warning unless it is empty. --quiet does not suppress it.
func printWarning(c *cobra.Command, text string) {
	if text != "" {
		cli.Warnf(c.ErrOrStderr(), "%s", text)
	}
}
