package main

import (
	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
)

func replaceCommand() *cobra.Command {
	var dir string
	var who node.Newcomer
	var w waiting
	c := &cobra.Command{
		Use:   "replace NAME --node OLD --with NEW --dir DIR",
		Short: "Replace a lost member of one tae1 keyset (special cases; see cluster replace)",
		Long: `Replace a member of a tae1 keyset whose keys and identity are lost. The new node
receives that member's keys from the others, which is impossible if t = n. Objects are
unchanged. List the new node in every cluster file, then run this command on any
remaining member.

The operators of all other members and of the new node must approve with "tae-node
keyset accept NAME --from NODE", even with auto_accept, because this changes who can
decrypt. Until then "tae-node keyset abort NAME" cancels it; once all have approved, it
can only be aborted on all of them.

Treat the lost node's keys as compromised. The new node proposes a new epoch as soon as
it has its keys: rotate all objects to it and destroy the earlier epochs. Until then,
another replacement needs --accept-exposure. All other members must be online, so if two
are lost, restore one from its backup first.`,
		Example: "  tae-node keyset replace orders --node n4 --with n5 --dir /var/lib/tae",
		Args:    cli.OneArg("keyset name"),
		RunE: func(c *cobra.Command, args []string) error {
			warnAboutReplacement(c, dir, args[0], who.Old)
			info, err := admin.ReplaceKeysetMember(c.Context(), dir, args[0], who)
			if err != nil {
				return adminExit(err)
			}
			return w.finish(c, dir, info)
		},
	}
	f := c.Flags()
	f.StringVar(&who.Old, "node", "", "name of the lost node, or its index if the cluster file no longer lists it (required)")
	f.StringVar(&who.New, "with", "", "name of the new node (required)")
	f.BoolVar(&who.AcceptExposure, "accept-exposure", false, "proceed although a node that was replaced earlier has keys of live epochs")
	_ = c.MarkFlagRequired("node")
	_ = c.MarkFlagRequired("with")
	w.flags(c)
	return dirFlag(c, &dir)
}
