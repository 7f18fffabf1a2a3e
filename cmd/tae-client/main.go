// Command tae-client encrypts and decrypts through a quorum of nodes.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cluster/config"
)

// patience is how long a command may take to end after a signal.
const patience = 500 * time.Millisecond

func main() { cli.Main(root(), patience) }

// global are the flags that all commands have.
type global struct {
	config   string
	keyset   string
	timeout  time.Duration
	evidence string
	receipts string

	keysetGiven bool // by --keyset, which overrides the configuration
}

func root() *cobra.Command {
	g := &global{}
	c := &cobra.Command{
		Use:   "tae-client",
		Short: "Encrypt and decrypt through a quorum of nodes",
		Long: `Encrypt and decrypt through a quorum of nodes. No node sees a plaintext, and no
node alone can decrypt.

Exit codes: 0 success, 1 other error, 2 usage, 3 I/O error or malformed object,
4 configuration, 10 no quorum, 11 denied, 12 authentication failed, 13 unknown or closed
keyset or epoch, 14 nodes busy, 15 unsupported version, 16 invalid responses from nodes,
20 some items failed, 130 interrupted.`,
	}
	f := c.PersistentFlags()
	f.StringVar(&g.config, "config", "", "path of client.yaml (default: $TAE_CONFIG)")
	f.StringVar(&g.keyset, "keyset", config.DefaultKeyset, "keyset to use; overrides the keyset setting in client.yaml")
	f.DurationVar(&g.timeout, "timeout", 0, "time limit for one operation (default: as configured)")
	f.StringVar(&g.receipts, "receipts", "", "directory for the nodes' signed audit receipts")
	f.StringVar(&g.evidence, "evidence", "", "directory for evidence of invalid responses (tae3)")
	cli.QuietFlag(c)
	cli.AddSection(c, "Encryption", encryptCommand(g), decryptCommand(g), batchCommand(g), dataKeyCommand(g), agentCommand(g))
	cli.AddSection(c, "Storage", rotateCommand(g), repairCommand(g), migrateCommand(g), columnCommand(g), volumeCommand(g))
	cli.AddSection(c, "Computation", computeCommand(g), dotCommand(g))
	cli.AddSection(c, "Setup", initCommand(g), keygenCommand(), configCommand(g))
	cli.AddSection(c, "Diagnostic", statusCommand(g), doctorCommand(g), inspectObjectCommand(g), blameCommand(g), benchCommand(g))
	c.AddCommand(cli.VersionCommand(), cli.ManCommand())
	hintKeyset(c, g)
	return c
}

// hintKeyset makes the commands below c explain an unknown keyset: if the user has named
// none, it is the default.
func hintKeyset(c *cobra.Command, g *global) {
	for _, sub := range c.Commands() {
		hintKeyset(sub, g)
	}
	run := c.RunE
	if run == nil {
		return
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		g.keysetGiven = c.Flags().Changed("keyset")
		err := run(c, args)
		if errors.Is(err, client.ErrUnknownKeyset) && !g.keysetGiven {
			err = fmt.Errorf("%w\nno --keyset was given, so keyset %s was used; `tae-client status` lists those that this client may use", err, g.keyset)
		}
		return err
	}
}

// optionalInput accepts at most one argument, an input file.
func optionalInput(_ *cobra.Command, args []string) error {
	if len(args) > 1 {
		return exit.With(exit.Usage, errors.New("give at most one input file; without one, standard input is read"))
	}
	return nil
}

// configFile returns the name of the configuration file, from --config or TAE_CONFIG.
func (g *global) configFile() string { return cli.ClientConfig(g.config) }

func (g *global) needConfigFile() (string, error) {
	file := g.configFile()
	if file == "" {
		return "", exit.With(exit.Config, errors.New("no configuration; give --config FILE or set TAE_CONFIG"))
	}
	return file, nil
}

// open returns a client for the configuration. Without --keyset it sets g.keyset to the
// configured keyset.
func (g *global) open(ctx context.Context, extra ...client.Option) (*client.Client, error) {
	if g.timeout < 0 {
		return nil, exit.With(exit.Usage, errors.New("--timeout must not be negative"))
	}
	file, err := g.needConfigFile()
	if err != nil {
		return nil, err
	}
	opts := []client.Option{client.WithConfigFile(file), client.WithEnvironment(), keepEvidence(g.evidence, os.Stderr)}
	if g.receipts != "" {
		opts = append(opts, keepReceipts(g.receipts, os.Stderr))
	}
	if g.timeout > 0 {
		opts = append(opts, client.WithTimeout(g.timeout))
	}
	cl, err := client.Open(ctx, append(opts, extra...)...)
	if err == nil && !g.keysetGiven {
		g.keyset = cl.DefaultKeysetName()
	}
	return cl, err
}
