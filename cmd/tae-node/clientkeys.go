package main

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/policy"
	"github.com/tae/tae/internal/node/setup"
)

func clientKeyCommands() []*cobra.Command {
	remove := clientKeyCommand("remove-key", "Disconnect a client's key, and stop trusting what it wrote", (*config.Cluster).RemoveClientKey)
	remove.PostRun = noteRemovedKey
	return []*cobra.Command{
		clientKeyCommand("add-key", "Give a client another key with the same rights and limits", (*config.Cluster).AddClientKey),
		clientKeyCommand("retire-key", "Disconnect a client's key, but keep trusting what it wrote", (*config.Cluster).RetireClientKey),
		remove,
	}
}

func clientKeyCommand(verb, short string, change func(*config.Cluster, string, config.PublicKey) error) *cobra.Command {
	c := &cobra.Command{
		Use:   verb + " CLIENT {CLIENT.pub | PUBLIC-KEY} --dir DIR",
		Short: short,
		Long: short + `.

With an access file, change the keys there, and run "tae-node access approve". remove-key then
only shuts a key out of this node.

Clients take the names of authors from their own cluster file, never from the nodes. Give
the output of "tae-node access export --cluster" to those that read this client's volumes and
columns, including itself.
For a stolen key, follow the order of docs/incidents.md.`,
		Args: cli.ArgsBetween(2, 2, "a client's name, and a descriptor or public key"),
	}
	return changeCommand(c, func(a *setup.Access, args []string) (string, error) {
		if err := a.CheckClient(args[0]); err != nil {
			return "", err
		}
		key, err := a.Cluster.ReadClientKey(args[0], args[1])
		if err != nil {
			return "", err
		}
		retired := func() bool { return slices.Contains(a.Cluster.ClientKeys[args[0]].Retired, key) }
		wasRetired := retired()
		before := slices.Clone(a.Cluster.ActiveKeys(args[0]))
		if err := change(a.Cluster, args[0], key); err != nil {
			return "", err
		}
		for _, text := range policy.StoppedTables(args[0], a.Policy.Clients[args[0]], before, a.Cluster.ActiveKeys(args[0])) {
			printWarning(c, text)
		}
		// A descriptor keeps naming the first key, so a second change could miss the key that is to go.
		if active := len(a.Cluster.ActiveKeys(args[0])); wasRetired && retired() && active > 1 {
			printWarning(c, fmt.Sprintf("that key was already retired, and %s still has %d active keys; to retire one of them, give its public key", args[0], active))
		}
		return args[0], nil
	})
}
