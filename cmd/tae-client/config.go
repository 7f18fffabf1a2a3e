package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/nodelist"
)

func configCommand(g *app.Global) *cobra.Command {
	parent := cli.Group(&cobra.Command{Use: "config", Short: "Show the configuration"})
	load := func() ([]config.Setting, error) { return settings(g) }
	parent.AddCommand(cli.SettingsCommand("show", "  tae-client config show --effective --config client.yaml", load))
	return parent
}

// settings returns the client's settings, with those that flags override.
func settings(g *app.Global) ([]config.Setting, error) {
	file, err := g.NeedConfigFile()
	if err != nil {
		return nil, err
	}
	c, err := config.LoadClient(file, os.Environ())
	if err != nil {
		return nil, err
	}
	cluster, err := config.LoadCluster(c.Cluster)
	if err != nil {
		return nil, err
	}
	nodes := nodelist.FromCluster(cluster)
	if c.Follows() {
		if nodes, err = nodelist.Load(file, nodes); err != nil {
			return nil, err
		}
	}
	list := c.Settings(nodes.MinThreshold)
	for i := range list {
		if list[i].Name == "timeout" && g.Timeout > 0 {
			list[i].Value, list[i].From = g.Timeout.String(), "--timeout"
		}
		if list[i].Name == "keyset" && g.KeysetGiven {
			list[i].Value, list[i].From = g.Keyset, "--keyset"
		}
	}
	return list, nil
}

// noteNodesHash goes with the cluster hashes that the nodes report. Opening the client has reported any error.
func noteNodesHash(c *cobra.Command, g *app.Global) {
	cfg, err := config.LoadClient(g.ConfigFile(), os.Environ())
	if err != nil {
		return
	}
	if cluster, err := config.LoadCluster(cfg.Cluster); err == nil {
		fmt.Fprintln(cli.Notes(c), "a node's cluster hash includes its clients, or those of an access file, so compare this client's nodes hash")
		cli.PrintNodesHash(cli.Notes(c), cluster)
	}
}
