package main

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/node/admin"
)

func forgetStoreCommand() *cobra.Command {
	var store admin.StoreName
	forget := func(ctx context.Context, dir, name string) (*admin.KeysetInfo, error) {
		return admin.ForgetStore(ctx, dir, name, store)
	}
	c := verbCommand("forget-store", "Let destructions proceed without a store that was reported earlier", forget)
	c.Use = "forget-store {NAME | PATTERN} STORE --dir DIR"
	c.Long = `Forget a store, with all that its reports said against destroying an epoch: that it was not
clean, left the inventory, looked unmounted, or had hard links that stayed behind.
Objects that it still has in an old epoch are lost when that epoch is destroyed, or
its archive purged. So first try to mount it, and to recall the epochs that it needs.

"tae-node keyset usage" prints this command for each member that needs it.`
	c.Example = "  tae-node keyset forget-store orders backups --dir /var/lib/tae"
	c.Args = cli.ArgsBetween(2, 2, "a keyset name or a quoted pattern, and the name of a store")
	c.Flags().StringVar(&store.Reporter, "reporter", "", "the client that reported it, if several have a store of this name")
	one := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		store.Name = args[1]
		if err := storereport.CheckStoreName(store.Name); err != nil {
			return exit.With(exit.Usage, err)
		}
		if !isPattern(args[0]) {
			return one(c, args)
		}
		s, err := selectKeysets(c, args[:1], false)
		if err != nil {
			return err
		}
		names := slices.DeleteFunc(admin.Names(s.keysets, admin.Held), func(name string) bool {
			u, err := admin.AskUsage(c.Context(), s.dir, name) // the order reports the same errors
			return err == nil && !slices.ContainsFunc(u.Stores, func(o admin.RememberedStore) bool { return o.Name == store.Name })
		})
		if len(names) == 0 {
			return exit.With(exit.Usage, errors.New("no keyset that matches has such a store; see `tae-node keyset usage`"))
		}
		return s.report(s.start(fmt.Sprintf("forgetting store %q", store.Name), names, forget))
	}
	return announcingPurges(c)
}

// announcingPurges makes a command that ends the need for archives say when they will be purged.
func announcingPurges(c *cobra.Command) *cobra.Command {
	c.PostRun = func(c *cobra.Command, args []string) {
		status, err := admin.Status(c.Context(), c.Flag("dir").Value.String())
		if err != nil || status.Backup == nil {
			return // the command has succeeded, and doctor shows the same
		}
		pattern := "*"
		if len(args) > 0 {
			pattern = args[0]
		}
		for _, d := range status.Backup.Delayed {
			if selected, _ := path.Match(pattern, d.Keyset); selected {
				fmt.Fprintf(cli.Notes(c), "keyset %s: %v\n", d.Keyset, d)
			}
		}
	}
	return c
}

func resumeCommand() *cobra.Command {
	c := verbCommand("resume", "Resume unattended destruction after a read of a held or destroyed epoch", admin.ResumeErasure)
	c.Long = `A read that holds a destruction, or a request for a destroyed epoch, shows that the inventory
lacks a store. So it stops the unattended destruction of the keyset's other epochs.

Recall a destroyed epoch, add that store to the inventory and make a pass. Then run this
command on every member. An archive that the read has kept beyond backup.keep is purged seven
days later, or after backup.keep if that is shorter.

Further reads of the same destroyed epoch, and those of transient clients, are counted but stop
nothing. A held epoch stays held.`
	return forMany(announcingPurges(c), func(s *selection) error {
		names := admin.Names(s.keysets, admin.Held)
		if len(names) == 0 {
			return s.noMatch()
		}
		return s.report(s.start("resuming", names, admin.ResumeErasure))
	})
}
