package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/tae/tae/cmd/tae-node/internal/console"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/node/daemon"
)

const anyLoopbackPort = "127.0.0.1:0"

func consoleCommand() *cobra.Command {
	var dir, listen string
	c := &cobra.Command{
		Use:   "console --dir DIR",
		Short: "Serve a read-only web console for this node",
		Long: `Print a URL and serve the cluster's health, pending approvals, keysets, clients and
audit entries, as this node sees them, until SIGINT or SIGTERM. The console changes nothing
and needs no passphrase. It listens on loopback only; the URL contains its access token.`,
		Example: "  tae-node console --dir /var/lib/tae --listen 127.0.0.1:7800",
		Args:    cli.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if _, _, _, err := daemon.Check(dir); err != nil {
				return err
			}
			return serveConsole(c.Context(), c.OutOrStdout(), dir, listen)
		},
	}
	c.Flags().StringVar(&listen, "listen", anyLoopbackPort, "loopback address; port 0 picks a free one")
	return dirFlag(c, &dir)
}

func serveConsole(ctx context.Context, out io.Writer, dir, addr string) error {
	s, err := console.Listen(addr, dir, cli.Software())
	if errors.Is(err, console.ErrAddress) {
		return exit.With(exit.Usage, fmt.Errorf("--listen: %w", err))
	}
	if err != nil {
		return err
	}
	fmt.Fprintln(out, s.URL())
	return s.Serve(ctx)
}
