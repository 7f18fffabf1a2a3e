// Command tae-client encrypts and decrypts through a quorum of nodes.
package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/tae/tae/client"
	"github.com/tae/tae/cmd/tae-client/internal/agentcmd"
	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/cmd/tae-client/internal/benchcmd"
	"github.com/tae/tae/cmd/tae-client/internal/columncmd"
	"github.com/tae/tae/cmd/tae-client/internal/computecmd"
	"github.com/tae/tae/cmd/tae-client/internal/rotatecmd"
	"github.com/tae/tae/cmd/tae-client/internal/volumecmd"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cluster/config"
)

// patience is how long a command may take to end after a signal.
const patience = 500 * time.Millisecond

func main() { cli.Main(root(), patience, subjects...) }

// subjects are the flags whose last value must not replace an earlier one. A check has one
// result and one report, so these are refused; an inventory checks several stores.
// --keyset only warns: it is a global flag, for which wrappers supply a default.
var subjects = []cli.Subject{
	{Command: "rotate", With: "check", Flags: []string{"db", "table", "headers", "stores"}, Rule: cli.Refused},
	{Command: "column check", Flags: []string{"db", "table"}, Rule: cli.Refused},
	{Command: "keyset state", Flags: []string{"expect"}, Rule: cli.Refused},
}

func root() *cobra.Command {
	g := &app.Global{}
	c := &cobra.Command{
		Use:   "tae-client",
		Short: "Encrypt and decrypt through a quorum of nodes",
		Long: `Encrypt and decrypt through a quorum of nodes. No node sees a plaintext, and no
node alone can decrypt.`,
		Example: `  export TAE_CONFIG=client.yaml
  tae-client encrypt -o report.tae report.pdf
  tae-client decrypt -o report.pdf report.tae`,
	}
	f := c.PersistentFlags()
	f.StringVar(&g.Config, "config", "", "path of client.yaml (default: $TAE_CONFIG)")
	f.StringVar(&g.Keyset, "keyset", config.DefaultKeyset, "keyset to use; overrides the keyset setting in client.yaml")
	f.DurationVar(&g.Timeout, "timeout", 0, "time limit for one operation (default: as configured)")
	f.StringVar(&g.Receipts, "receipts", "", "directory for the nodes' signed audit receipts")
	f.StringVar(&g.Evidence, "evidence", "", "directory for evidence of invalid responses (tae3)")
	cli.QuietFlag(c)
	cli.AddSection(c, "Encryption", encryptCommand(g), decryptCommand(g), batchCommand(g), dataKeyCommand(g), agentcmd.Command(g))
	cli.AddSection(c, "Storage", rotatecmd.Command(g), rotatecmd.TokenCommand(g), repairCommand(g), agentcmd.MigrateCommand(g), columncmd.Command(g), volumecmd.Command(g))
	cli.AddSection(c, "Computation", computecmd.Command(g), computecmd.DotCommand(g))
	cli.AddSection(c, "Setup", setupCommand(g), initCommand(g), keygenCommand(), configCommand(g), keysetCommand(g))
	cli.AddSection(c, "Diagnostic", statusCommand(g), doctorCommand(g), inspectObjectCommand(g), blameCommand(g), benchcmd.Command(g))
	c.AddCommand(cli.VersionCommand(), cli.ManCommand())
	wrapCommands(c, g)
	return c
}

// wrapCommands makes the commands below c refuse URLs as files, close their clients, and explain an unknown
// keyset: if the user has named none, it is the default.
func wrapCommands(c *cobra.Command, g *app.Global) {
	for _, sub := range c.Commands() {
		wrapCommands(sub, g)
	}
	run := c.RunE
	if run == nil {
		return
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := app.CheckOperands(c, args); err != nil {
			return err
		}
		g.KeysetGiven = c.Flags().Changed("keyset")
		g.Quiet = cli.Quiet(c)
		err := run(c, args)
		fromObject, _ := c.Flags().GetBool("any-keyset") // false for a command without the flag
		if errors.Is(err, client.ErrUnknownKeyset) && !g.KeysetGiven && !fromObject {
			err = fmt.Errorf("%w\nno --keyset was given, so keyset %s was used; `tae-client status` lists those that this client may use", err, g.Keyset)
		}
		return g.Finish(err)
	}
}
