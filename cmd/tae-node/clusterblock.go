package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/node/admin"
)

func clusterBlockCommand() *cobra.Command {
	var dir string
	var undo bool
	c := &cobra.Command{
		Use:   "block NODE [--undo] --dir DIR",
		Short: "Shut a stolen or faulty node out of this node's ceremonies",
		Long: `Make this running node refuse NODE's connections, and sign no further keyset, epoch or
reshare that includes NODE, even through another member. Run it on every other node: one that
has not blocked NODE may still repair its shares. The cluster file does not change. The block
outlasts restarts, and restores from the backup directory.

A ceremony that this node has signed may still complete. NODE keeps its shares, and clients
still use it, until "tae-node cluster replace" has replaced it.`,
		Example: "  tae-node cluster block n4 --dir /var/lib/tae",
		Args:    cli.OneArg("node name"),
		RunE: func(c *cobra.Command, args []string) error {
			if err := admin.Block(c.Context(), dir, admin.Blocking{Node: args[0], Undo: undo}); err != nil {
				return adminExit(err)
			}
			if undo {
				fmt.Fprintf(cli.Notes(c), "%s is not blocked on this node\n", args[0])
				return nil
			}
			fmt.Fprintf(cli.Notes(c), "%s is blocked on this node, but clients use it until it is replaced\n"+
				"`tae-node cluster exposure %[1]s` shows the next step\n", args[0])
			return nil
		},
	}
	c.Flags().BoolVar(&undo, "undo", false, "admit the node again")
	return dirFlag(c, &dir)
}
