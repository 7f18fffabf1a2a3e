package main

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/nodelist"
)

func configCommand(g *global) *cobra.Command {
	parent := cli.Group(&cobra.Command{Use: "config", Short: "Show the configuration"})
	parent.AddCommand(cli.SettingsCommand("show", "  tae-client config show --effective --config client.yaml", g.settings))
	return parent
}

// settings returns the client's settings, with those that flags override.
func (g *global) settings() ([]config.Setting, error) {
	file, err := g.needConfigFile()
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
		if list[i].Name == "timeout" && g.timeout > 0 {
			list[i].Value, list[i].From = g.timeout.String(), "--timeout"
		}
		if list[i].Name == "keyset" && g.keysetGiven {
			list[i].Value, list[i].From = g.keyset, "--keyset"
		}
	}
	return list, nil
}
