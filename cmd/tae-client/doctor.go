package main

import (
	"github.com/spf13/cobra"

	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/doctor"
)

func doctorCommand(g *app.Global) *cobra.Command {
	var asJSON bool
	c := &cobra.Command{
		Use:   "doctor",
		Short: "Diagnose the client's configuration, key and connections",
		Long: `Check the client's configuration and key, its connection to every node, and that the
nodes serve their keysets. Each check prints ok, warn or fail, with a remedy. Like any
client, it stores a node list that it learns. It also records every usable keyset beside
client.yaml. The exit code is 4 if a check fails.`,
		Args: cli.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			file, err := g.NeedConfigFile()
			if err != nil {
				return err
			}
			keyset := ""
			if g.KeysetGiven {
				keyset = g.Keyset
			}
			return cli.PrintReport(c, doctor.Client(c.Context(), file, keyset, cli.Software()), asJSON)
		},
	}
	c.Flags().BoolVar(&asJSON, "json", false, "print one JSON object")
	return c
}
