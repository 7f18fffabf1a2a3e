package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/operator"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
)

func repairCommand() *cobra.Command {
	var dir string
	var timeout time.Duration
	var jsonOut bool
	c := &cobra.Command{
		Use:   "repair NAME --dir DIR",
		Short: "Recover this node's lost key shares from the other members",
		Long: `Recover this node's lost or damaged key shares of a keyset, and its decryption counts of
lattice objects. With tae3, t other members compute the share without learning it. With
tae1, each key is copied from another member that holds it. Keys cannot be recovered if
t = n.

Each member's operator verifies who is asking and approves with "tae-node keyset accept
NAME --from NODE", unless auto_accept is set.

A node that has also lost its identity is a new node. Add it with "tae-node keyset
replace" (tae1) or "tae-node keyset reshare" (tae3).`,
		Example: "  tae-node keyset repair orders --dir /var/lib/tae",
		Args:    cli.OneArg("keyset name"),
		RunE: func(c *cobra.Command, args []string) error {
			if _, err := admin.RepairKeyset(c.Context(), dir, args[0]); err != nil {
				return adminExit(err)
			}
			ctx, cancel := context.WithTimeout(c.Context(), timeout)
			defer cancel()
			info, err := operator.NewStatusCache(dir).WaitRepaired(ctx, cli.Notes(c), args[0])
			if err != nil {
				return err
			}
			return printKeyset(c, info, jsonOut)
		},
	}
	c.Flags().DurationVar(&timeout, "timeout", 10*time.Minute, "how long to wait; the node keeps trying afterwards")
	c.Flags().BoolVar(&jsonOut, "json", false, "print one JSON object")
	return dirFlag(c, &dir)
}

func serveCommand() *cobra.Command {
	c := verbCommand("serve", "Serve a keyset without confirmation from the other members", admin.ServeKeyset)
	c.Long = `A node that was restored or copied, has lost index.tae, or has strict_start set serves a
keyset only after other members confirm that its state is current. This command
overrides that check and is recorded in the audit log.

First compare the newest epoch, its certificate and the destroyed epochs in "tae-node
keyset list" with the other operators, out of band. A node with stale state could serve
a destroyed epoch again.

If clients have used a newer epoch than the nodes now have, follow "The newest epoch is
lost" in docs/recovery.md before a new epoch takes its number. Kubernetes would
otherwise lose its Secrets.`
	c.Example = "  tae-node keyset serve orders --dir /var/lib/tae"
	c.PostRun = func(c *cobra.Command, _ []string) {
		fmt.Fprintln(cli.Notes(c), `if clients have used a newer epoch than this node has, create no epoch and restart no Kubernetes API server yet; `+
			`see "The newest epoch is lost" in docs/recovery.md`)
	}
	return c
}

func allowDecryptionsCommand() *cobra.Command {
	var object string
	var more uint32
	c := verbCommand("allow-decryptions", "Raise the decryption budget of a lattice object on this node", func(ctx context.Context, dir, name string) (*node.KeysetInfo, error) {
		return admin.AllowDecryptions(ctx, dir, name, object, more)
	})
	c.Long = `Raise the decryption budget of a lattice object on this node. A decryption needs t nodes
that allow it. The client's error message gives the object's ID when the budget is
exhausted. The further decryptions count from now, even if the node's counts are far
above the budget.

The budget exists because an attacker who modifies the object, and observes whether its
decryptions succeed, gradually learns its key. After about 4,400 decryptions, the key's
estimated strength is below 128 bits. What the nodes allow adds up: the budget is 1,000,
and --more 1000 on three nodes makes 4,000. Find out why it was exhausted, and allow
only enough to encrypt the object anew, preferably in mode layered.`
	c.Example = "  tae-node keyset allow-decryptions archive --object 1f0c... --more 5 --dir /var/lib/tae"
	c.Flags().StringVar(&object, "object", "", "the object's ID, 64 hexadecimal digits (required)")
	c.Flags().Uint32Var(&more, "more", 0, "number of additional decryptions, 1 to 1000 (required)")
	_ = c.MarkFlagRequired("object")
	_ = c.MarkFlagRequired("more")
	return c
}
