package main

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/p2p"
)

func initCommand(g *app.Global) *cobra.Command {
	var dir, name, clusterFile string
	c := &cobra.Command{
		Use:   "init --name NAME {NODE.pub... | --cluster FILE}",
		Short: "Set up a client: key, configuration and public descriptor",
		Long: `Generate a client key and write client.key, client.yaml, cluster.yaml and the public
descriptor NAME.pub. No existing file is replaced. --keyset and --timeout are saved as the
client's defaults. Each operator then runs "tae-node client add NAME.pub".`,
		Example: "  tae-client init --name app --keyset orders n1.pub n2.pub n3.pub",
		RunE: func(c *cobra.Command, nodes []string) error {
			if err := config.CheckName(name); err != nil {
				return exit.With(exit.Usage, fmt.Errorf("--name: %w", err))
			}
			if g.Timeout < 0 {
				return exit.With(exit.Usage, errors.New("--timeout must not be negative"))
			}
			cluster, err := clusterToJoin(clusterFile, nodes)
			if err != nil {
				return err
			}
			key, err := config.InitClient(dir, name, cluster, config.Client{Keyset: g.Keyset, Timeout: config.Duration(g.Timeout)})
			if err != nil {
				return err
			}
			_, err = fmt.Fprintf(c.OutOrStdout(), "%s %v\ncluster %s, %d members, cluster hash %x\n", name, key, cluster.Name, len(cluster.Members), cluster.Hash())
			fmt.Fprintf(cli.Notes(c), "give %s to the operators, then use --config %s or set TAE_CONFIG\n", filepath.Join(dir, name+".pub"), filepath.Join(dir, "client.yaml"))
			return err
		},
	}
	c.Flags().StringVar(&name, "name", "", "the client's name (required)")
	c.Flags().StringVar(&dir, "dir", ".", "directory for the new files")
	c.Flags().StringVar(&clusterFile, "cluster", "", "an operator's cluster.yaml, instead of the nodes' descriptors")
	return c
}

func clusterToJoin(file string, nodes []string) (*config.Cluster, error) {
	switch {
	case (file == "") == (len(nodes) == 0):
		return nil, exit.With(exit.Usage, errors.New("give either the descriptors of all nodes or --cluster FILE"))
	case file != "":
		return config.LoadCluster(file)
	}
	return config.BuildCluster(nodes, func(addrs []string) error { return p2p.CheckAddrs(addrs, true) })
}
