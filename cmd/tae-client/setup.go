package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/internal/cli/bootstrap"
	"github.com/tae/tae/internal/cli/exit"
)

func setupCommand(g *app.Global) *cobra.Command {
	var first bootstrap.Client
	c := &cobra.Command{
		Use:   "setup --name NAME --keyset KEYSET",
		Short: "Set up the first client of a new cluster, with the recommended settings",
		Long: `Set up the first application, while the operators run "tae-node setup". It may then encrypt and
decrypt under the new keyset. The command writes client.key, client.yaml, cluster.yaml and
setup.txt, waits until every node serves the keyset, and tries a value. Further applications
use "tae-client init".`,
		Example: "  tae-client setup --name shop --keyset orders",
	}
	c.Flags().StringVar(&first.Name, "name", "", "the client's name (required)")
	_ = c.MarkFlagRequired("name")
	c.Flags().StringVar(&first.Dir, "dir", ".", "directory for the new files")
	return bootstrap.Command(c, func(ctx context.Context, d *bootstrap.Dialogue) error {
		switch {
		case !g.KeysetGiven:
			return exit.With(exit.Usage, errors.New("--keyset is required; it names the keyset to create, such as orders"))
		case g.Config != "":
			return exit.With(exit.Usage, errors.New("this command reads no --config; it writes client.yaml to --dir"))
		case g.Timeout < 0:
			return exit.With(exit.Usage, errors.New("--timeout must not be negative"))
		}
		first.Keyset, first.Timeout = g.Keyset, g.Timeout
		return first.Run(ctx, d)
	})
}
