package rotatecmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/tae/tae/client"
	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/rotation"
	"github.com/tae/tae/internal/rotation/inventory"
)

func (r *rotateRun) addNoneLeft(c *cobra.Command) {
	c.Flags().BoolVar(&r.noneLeft, "none-left", false, "with --check, before deleting a keyset: fail on any object of it, and on anything unexamined; sends no report")
	c.Args = cobra.MatchAll(c.Args, r.checkNoneLeftUsage)
}

func (r *rotateRun) checkNoneLeftUsage(c *cobra.Command, _ []string) error {
	switch flags := c.Flags(); {
	case !r.noneLeft:
		return nil
	case !r.check:
		return exit.With(exit.Usage, errors.New("--none-left requires --check"))
	case !flags.Changed("stores") && !flags.Changed("keyset"): // the default may already be another one
		return exit.With(exit.Usage, errors.New("--none-left requires --keyset with the keyset that is to be deleted, or --stores"))
	}
	return app.RejectFlags(c, "cannot be combined with --none-left", "allow-skipped", "reencrypt", "watch", "queue")
}

// noneLeftError is the command's error for the verdict of a complete check with --none-left.
func (r *rotateReport) noneLeftError(verdict rotation.Verdict) error {
	keyset := r.run.g.Keyset
	switch {
	case verdict == rotation.LeftBehind:
		return exit.With(exit.Partial, fmt.Errorf("check failed: %d left behind, %d unreadable; do not delete keyset %s yet", r.Moved, r.Failed, keyset))
	case !verdict.Passed():
		return exit.With(exit.Partial, fmt.Errorf("check failed: %d of the skipped items may hold objects of keyset %s; resolve the warnings", r.AtRisk, keyset))
	case len(r.Others) == 0:
		r.warn(errors.New("found no object of any keyset; check the location"))
	}
	r.warn(errors.New("only this location was checked; with --stores, the nodes also look for other writers and stores"))
	return nil
}

// checkNoneLeft checks an inventory, and has the members review the result.
func (s *storesRotation) checkNoneLeft(ctx context.Context, cl *client.Client, inv *inventory.Inventory, o inventory.Options, finished func()) error {
	all, leftOut := inv.CheckNoneLeft(ctx, cl, o)
	finished()
	s.printListDates(all)
	s.printDataCounts(s.cmd, o.Warn)
	var problems []string
	var printErr error
	for i, review := range all.Review(ctx, cl, s.waived) {
		summary := all[i]
		for _, text := range review.Warnings {
			o.Warn(fmt.Errorf("keyset %s: %s", summary.Keyset, text))
		}
		for _, text := range review.Objections {
			problems = append(problems, fmt.Sprintf("keyset %s: %s", summary.Keyset, text))
		}
		printErr = cmp.Or(printErr, s.printNoneLeft(summary, review)) // an error hides no later keyset
		for _, store := range summary.Stores {
			if store.Verdict != storereport.Clean {
				problems = append(problems, fmt.Sprintf("keyset %s: store %q: %s", summary.Keyset, store.Name, store.Error))
			}
		}
	}
	if len(problems) > 0 {
		return errors.Join(exit.With(exit.Partial, errors.New("do not delete the keyset yet:\n  "+strings.Join(problems, "\n  "))), leftOut, printErr)
	}
	return cmp.Or(leftOut, printErr)
}

func (s *storesRotation) printNoneLeft(summary *inventory.Summary, review inventory.Review) error {
	ok := summary.Clean() && len(review.Objections) == 0
	if s.json {
		return json.NewEncoder(s.cmd.OutOrStdout()).Encode(struct {
			SchemaVersion int                 `json:"schema_version"`
			OK            bool                `json:"ok"`
			Keyset        string              `json:"keyset"`
			KeysetID      string              `json:"keyset_id"`
			Stores        []inventory.Outcome `json:"stores"`
			inventory.Review
		}{1, ok, summary.Keyset, summary.KeysetID, summary.Stores, review})
	}
	w := tabwriter.NewWriter(s.cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "STORE\tVERDICT\tLEFT BEHIND\tNOT EXAMINED")
	for _, o := range summary.Stores {
		fmt.Fprintf(w, "%s\t%s\t%d\t%d\n", o.Name, o.Verdict, o.LeftBehind, o.NotExamined)
	}
	result := "none left"
	if !ok {
		result = "may still be needed"
	}
	fmt.Fprintf(w, "keyset %s: %s\n", summary.Keyset, result)
	return w.Flush()
}
