package main

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cli/operator"
	"github.com/tae/tae/internal/node/admin"
)

func clusterExposureCommand() *cobra.Command {
	var dir string
	var asJSON bool
	c := &cobra.Command{
		Use:   "exposure NODE --dir DIR",
		Short: "Show what a former member's shares are still worth, and the next step",
		Long: `Ask the members of this node's keysets whether they still have an epoch that NODE had. With
t-1 of them, or their backups, NODE's disk decrypts the objects of that epoch. NODE is a name
or a public key. Each keyset passes through these stages:

  member        NODE is still a member
  no_new_epoch  it had the active epoch; under tae3, its share fits older backups
  held          a member has an epoch that it had, in any generation, or has recalled one
  archived      only backup directories have one
  none          the nodes know of none

The stage is "unknown" while a member is silent, or if neither this node nor t other members
have recorded what NODE had. Exits with 20 unless every keyset is "archived" or "none".

The command also names the stores that may still need those epochs, and the keysets whose
objects no pass has covered. It says if t blocked former members had the same epoch. No node
can tell whether you have re-encrypted since, so that does not change the exit code.`,
		Example: "  tae-node cluster exposure n4 --dir /var/lib/tae",
		Args:    cli.OneArg("node name"),
		RunE: func(c *cobra.Command, args []string) error {
			e, err := admin.AskExposure(c.Context(), dir, args[0])
			if err != nil {
				return adminExit(err)
			}
			if asJSON {
				err = cli.PrintJSON(c.OutOrStdout(), e)
			} else {
				err = printExposure(c.OutOrStdout(), e)
			}
			if err == nil && e.Step != admin.StepFinished {
				return exit.With(exit.Partial, fmt.Errorf("the shares of %s may still be of use", e.Node))
			}
			return err
		},
	}
	c.Flags().BoolVar(&asJSON, "json", false, "print one JSON object")
	return dirFlag(c, &dir)
}

func printExposure(out io.Writer, e *admin.Exposure) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	switch {
	case e.Key == "":
		fmt.Fprintf(w, "node %s is unknown\n", e.Node)
	case e.Blocked:
		fmt.Fprintf(w, "node %s, %s, blocked\n", e.Node, e.Key)
	default:
		fmt.Fprintf(w, "node %s, %s\n", e.Node, e.Key)
	}
	if len(e.Keysets) > 0 {
		fmt.Fprintln(w, "\nKEYSET\tIT HAD\tSTAGE")
	} else if e.Key != "" {
		fmt.Fprintln(w, "\nit never was a member of this node's keysets")
	}
	for _, k := range e.Keysets {
		fmt.Fprintf(w, "%s\t%s\t%s: %s\n", k.Name, sharesText(k), k.Stage, operator.StageText(k))
	}
	if joint := e.JointExposure(); joint != "" {
		fmt.Fprintf(w, "\n%s\n", joint)
	}
	if len(e.Names(func(k admin.KeysetExposure) bool { return len(k.InUse) > 0 || len(k.Unvisited) > 0 })) > 0 {
		fmt.Fprintln(w)
	}
	for _, k := range e.Keysets {
		for _, use := range k.InUse {
			fmt.Fprintf(w, "keyset %s: %s\n", k.Name, use.Reason)
		}
		if len(k.Unvisited) > 0 {
			fmt.Fprintf(w, "keyset %s: %s\n", k.Name, k.UnvisitedReason())
		}
	}
	fmt.Fprintf(w, "\nnodes cannot see: %s\nnext step: %s\n", strings.Join(e.Unseen, ", "), e.Advice)
	return w.Flush()
}

func sharesText(k admin.KeysetExposure) string {
	if k.LastEpoch == 0 {
		return "-"
	}
	return fmt.Sprint("epochs up to ", k.LastEpoch)
}
