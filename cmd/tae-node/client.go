package main

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/daemon"
	"github.com/tae/tae/internal/node/setup"
)

func clientCommand() *cobra.Command {
	parent := cli.Group(&cobra.Command{
		Use:   "client",
		Short: "Change clients and rights on this node alone (special cases; see access)",
		Long: `Edit this node's cluster.yaml and policy.yaml, keeping their comments, and reload the node
if it is running. If a step fails, the files stay as they were.

Each operator decides for one node. A right is usable once t nodes grant it, and revoked
once n-t+1 deny it. With full checks, encryption needs 2t-1 nodes: three at 2 of 4.

While a file that "tae-node access approve" has signed is in force, only object grants stay
local. remove and remove-key then add keys to denied_keys in policy.yaml, which shuts them out
of this node whatever any file says, and other changes are refused.`,
	})
	parent.AddCommand(clientAddCommand(), clientGrantCommand(), clientRevokeCommand(), clientRemoveCommand(), clientListCommand())
	parent.AddCommand(clientKeyCommands()...)
	return parent
}

// objectsShown bounds the object grants that are printed after a change.
const objectsShown = 8

// A clientChange is the result of a command that changes a client.
type clientChange struct {
	// Changed is set if the files, or the rules of the running node, are not as before.
	Changed   bool              `json:"changed"`
	Client    *setup.ClientInfo `json:"client"` // null if there is none any more
	NodesHash string            `json:"nodes_hash"`
}

// changeCommand makes c apply a change and print the resulting rights of the client.
func changeCommand(c *cobra.Command, change func(a *setup.Access, args []string) (client string, err error)) *cobra.Command {
	return mendingCommand(c, func(string, []string) (bool, error) { return false, nil }, change)
}

// mendingCommand is changeCommand for files that may be invalid until mend has removed the client from the policy.
func mendingCommand(c *cobra.Command, mend func(dir string, args []string) (removed bool, err error),
	change func(a *setup.Access, args []string) (client string, err error)) *cobra.Command {
	var dir string
	asJSON := c.Flags().Bool("json", false, "print one JSON object, with \"changed\"")
	c.RunE = func(c *cobra.Command, args []string) error {
		mended, err := mend(dir, args)
		if err != nil {
			return editExit(c, err)
		}
		var result clientChange
		var text, before string
		var denied int
		files, err := editFiles(setup.ChangeClients, c, dir, func(a *setup.Access) (string, error) {
			before = a.Digest()
			result.Changed = staleWarning(c.Context(), dir, a) != "" // then the reload changes what the node enforces
			clients := len(a.Cluster.Clients)
			denied = len(a.Policy.DeniedKeys)
			client, err := change(a, args)
			switch {
			case a.CheckClient(client) == nil:
				result.Client = new(a.Describe(client, time.Now()))
				text = formatClient(*result.Client, objectsShown)
				warnDenied(c, a, client)
			case mended || len(a.Cluster.Clients) < clients:
				text = client + " removed\n"
			case a.Digest() != before:
				text = fmt.Sprintf("revoked object grants of %s, which is no client now\n", client)
			default:
				text = fmt.Sprintf("no client %.64q\n", client)
			}
			return "client " + c.Name() + ": " + strings.Join(strings.Fields(text), " "), err
		})
		if err != nil {
			return err
		}
		result.Changed = result.Changed || mended || files.Digest() != before
		noteDenied(c, dir, denied)
		result.NodesHash = fmt.Sprintf("%x", files.Cluster.NodesHash())
		if *asJSON {
			return cli.PrintJSON(c.OutOrStdout(), result)
		}
		if ensures(c) {
			cli.NoteChange(c, result.Changed, "client "+args[0])
		}
		_, err = fmt.Fprint(c.OutOrStdout(), text)
		if c.Name() == "add" || c.Name() == "add-key" { // for comparison with what `tae-client init` printed
			cli.PrintNodesHash(c.ErrOrStderr(), files.Cluster)
			cli.PrintFingerprints(c, result.Client.Name, files.Cluster.ActiveKeys(result.Client.Name)...)
		}
		return err
	}
	return dirFlag(c, &dir)
}

// noteDenied says so if the policy denies more keys than before a change.
func noteDenied(c *cobra.Command, dir string, before int) {
	if _, _, rights, err := daemon.Check(dir); err == nil && len(rights.DeniedKeys) > before {
		fmt.Fprintln(cli.Notes(c), "this node now refuses those keys, until you delete them from denied_keys in its policy; "+
			"to remove them from all nodes, delete them from the access file and approve it")
	}
}

// warnDenied names the keys of a client that are listed in vain.
func warnDenied(c *cobra.Command, a *setup.Access, client string) {
	for _, key := range a.Cluster.ActiveKeys(client) {
		if slices.Contains(a.Policy.DeniedKeys, key) {
			printWarning(c, fmt.Sprintf("%v cannot connect until you delete it from denied_keys in the policy file", key))
		}
	}
}

// ensures reports whether the command has --ensure, and it is set.
func ensures(c *cobra.Command) bool {
	set, _ := c.Flags().GetBool("ensure")
	return set
}

// alreadyGone reports whether --ensure excuses an unknown client.
func alreadyGone(c *cobra.Command, a *setup.Access, client string) bool {
	return ensures(c) && a.CheckClient(client) != nil
}

// lifetimeFlag adds --for, and returns a function that grants rights for that long.
func lifetimeFlag(c *cobra.Command) func(a *setup.Access, client string, args []string) error {
	lifetime := c.Flags().Duration("for", 0, "let the rights expire after this time, such as 2h or 7d")
	return func(a *setup.Access, client string, args []string) error {
		var expires config.Time
		if c.Flags().Changed("for") {
			if *lifetime < time.Second || len(args) == 0 {
				return exit.With(exit.Usage, errors.New("--for needs a time of at least 1s, and rights to apply to"))
			}
			expires = config.Time(time.Now().Add(*lifetime).Unix())
		}
		grants, err := setup.ParseGrants(args, expires)
		if err != nil {
			return err
		}
		if err := a.Grant(client, grants); err != nil {
			return err
		}
		warnUnrestricted(c, a, client, grants)
		warnOverridden(c, a, client, grants)
		return nil
	}
}

// warnUnrestricted says where granting or revoking an object changes nothing for the client.
func warnUnrestricted(c *cobra.Command, a *setup.Access, client string, grants []setup.Grant) {
	for _, keyset := range a.Unrestricted(client, grants, time.Now()) {
		printWarning(c, fmt.Sprintf("client %s may decrypt every object under keyset %s; object grants do not narrow that", client, keyset))
	}
}

func clientAddCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "add {CLIENT.pub | NAME PUBLIC-KEY} [--grant KEYSET=RIGHT,...] --dir DIR",
		Short:   "Add a client by its descriptor or public key",
		Long:    "Add a client on a node without an access file. With one, as after \"tae-node setup\", list the\nclient in that file, and run \"tae-node access approve\".",
		Example: "  tae-node client add billing.pub --grant orders=decrypt --dir /var/lib/tae    # without an access file",
		Args:    cli.ArgsBetween(1, 2, "a client's descriptor, or its name and public key"),
	}
	grants := c.Flags().StringArray("grant", nil, "rights on this node, as KEYSET=RIGHT,...; repeatable")
	grant := lifetimeFlag(c)
	return changeCommand(c, func(a *setup.Access, args []string) (string, error) {
		client, err := addClient(a.Cluster, args)
		if err != nil {
			return "", err
		}
		return client, grant(a, client, *grants)
	})
}

func addClient(cluster *config.Cluster, args []string) (name string, err error) {
	if len(args) == 1 {
		return cluster.AddDescribedClient(args[0])
	}
	var key config.PublicKey
	if err := key.UnmarshalText([]byte(strings.TrimSpace(args[1]))); err != nil {
		return "", exit.With(exit.Usage, fmt.Errorf("second argument: %w; rights follow --grant", err))
	}
	return args[0], cluster.AddClient(args[0], key)
}

func clientGrantCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "grant CLIENT KEYSET=RIGHT,... [--for DURATION] --dir DIR",
		Short: "Give a client rights, permanently or for a time",
		Long: `Add to a client's rights on this node. The rights are encrypt, decrypt, rotate, create
(docs/tenants.md), and for computation write:HASH and run:HASH. KEYSET may be a prefix such as
'tenant-*', or '*'; the most specific entry applies. With --for, the rights end by
themselves, without a reload. With an access file, only decrypt:ID is granted here; for other
rights, edit that file, and run "tae-node access approve".

decrypt:ID allows one object, by the identity that "tae-client inspect" prints. Inspect the
object in the store of record yourself: a requester's file or ID may be that of any object.
A grant on a wrapped key discloses everything under that key, and expiry does not take back
what was read. A rotated object needs a new grant.`,
		Example: `  tae-node client grant support orders=decrypt:$ID --for 1h --dir /var/lib/tae
  tae-node client grant billing orders=decrypt --for 2h --dir /var/lib/tae    # without an access file`,
		Args: cli.ArgsBetween(2, math.MaxInt, "a client and rights, such as: billing orders=encrypt,decrypt"),
	}
	grant := lifetimeFlag(c)
	return changeCommand(c, func(a *setup.Access, args []string) (string, error) { return args[0], grant(a, args[0], args[1:]) })
}

func clientRevokeCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "revoke CLIENT [KEYSET[=RIGHT,...]]... --dir DIR",
		Short: "Revoke some or all of a client's rights",
		Long: `Revoke the named rights on this node, all rights under the named keysets, or all rights of
the client. 'tenant-*' or '*' covers every matching entry, and decrypt covers every
decrypt:ID. The client's keys and limits stay. It prints the commands that would give the
rights back, with the exceptions to each pattern.

With an access file, it deletes only object grants, also those of a client that the file no longer
lists. For other rights, edit that file, and run "tae-node access approve".`,
		Example: `  tae-node client revoke support orders=decrypt:$ID --dir /var/lib/tae
  tae-node client revoke billing orders=decrypt --dir /var/lib/tae    # without an access file`,
		Args: cli.ArgsBetween(1, math.MaxInt, "a client"),
	}
	c.Flags().Bool("ensure", false, "succeed if the client or a right is already gone, and say whether anything changed")
	var grants []setup.Grant
	var undo []setup.Step
	c.PostRun = func(*cobra.Command, []string) {
		noteRevocation(c, grants)
		noteUndo(c, undo)
	}
	return changeCommand(c, func(a *setup.Access, args []string) (_ string, err error) {
		grants, err = setup.ParseGrants(args[1:], 0)
		if err != nil {
			return "", err
		}
		if alreadyGone(c, a, args[0]) && !a.HasObjectGrants(args[0]) {
			return args[0], nil
		}
		before := a.RightsOf(args[0])
		if ensures(c) {
			for _, g := range a.RevokeHeld(args[0], grants) {
				fmt.Fprintf(cli.Notes(c), "client %s has no such right under keyset %s\n", args[0], g.Keyset)
			}
		} else if err := a.Revoke(args[0], grants); err != nil {
			return "", err
		}
		if a.CheckClient(args[0]) == nil { // an absent client can get no grants back
			undo = a.StepsToRestore(before, time.Now())
		}
		warnUnrestricted(c, a, args[0], grants)
		return args[0], nil
	})
}

func clientRemoveCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "remove CLIENT --dir DIR",
		Short: "Remove a client's keys and rights",
		Long: `Remove a client's keys and rights on this node. If the cluster file already lacks the client,
as after it was copied from another node, remove what the policy still says of it.`,
		Args: cli.OneArg("client name"),
	}
	c.PostRun = func(*cobra.Command, []string) { noteRevocation(c, nil) }
	c.Flags().Bool("ensure", false, "succeed if the client is already gone, and say whether anything changed")
	var mended bool
	mend := func(dir string, args []string) (_ bool, err error) {
		mended, err = setup.RemoveUnlisted(c.Context(), dir, args[0])
		return mended, err
	}
	return mendingCommand(c, mend, func(a *setup.Access, args []string) (string, error) {
		// An approved access file may still list a client that the node's own files have lost.
		gone := mended && a.CheckClient(args[0]) != nil
		if gone || alreadyGone(c, a, args[0]) {
			return args[0], nil
		}
		return args[0], a.Remove(args[0])
	})
}
