package rotatecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/tae/tae/client"
	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/cmd/tae-client/internal/output"
	"github.com/tae/tae/internal/base/heapfloor"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/rotation"
	"github.com/tae/tae/internal/rotation/inventory"
)

func tokenHeadersCommand(g *app.Global) *cobra.Command {
	r, out := newRotateRun(g), new(listOutput)
	c := &cobra.Command{
		Use:   "headers " + locationUsage,
		Short: "List the headers of objects, at the storage party",
		Long: `Write a header list for the owner. It has the name and header of every object, of any
keyset, and says what could not be examined. The location is searched as by "rotate --check",
and nothing in it is changed. This needs no configuration.

The exit code is 20 if some items could not be read, or if --read-data finds damage; the list names them.`,
		Example: "  tae-client token headers -o data.headers /data",
		RunE: func(c *cobra.Command, args []string) error {
			return r.listHeaders(c, args, out)
		},
	}
	out.addFlag(c)
	r.addReadDataFlag(c)
	r.addLocationFlags(c)
	return c
}

func (r *rotateRun) listHeaders(c *cobra.Command, args []string, out *listOutput) (err error) {
	defer heapfloor.Hold(app.RotateHeapFloor)()
	r.listing = true
	if err := r.validate(); err != nil {
		return err
	}
	report := newRotateReport(c, r)
	report.failuresOnly = true
	target, err := r.openTarget(c.Context(), args, report.warn)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, target.Close()) }()
	var objects []output.Dependency
	for _, name := range args {
		objects = append(objects, output.File("file to list", name))
	}
	err = out.write(report, func(list io.Writer) error {
		return report.pass(r.options, func(ctx context.Context, o rotation.Options) (*rotation.Report, error) {
			return rotation.ListHeaders(ctx, list, target, o)
		})
	}, objects...)
	if report.Report == nil {
		return err
	}
	fmt.Fprintf(cli.Notes(c), "%d objects listed, %d failed\n", report.Moved, report.Failed)
	report.summarizeSkipped()
	report.warnOfRisk()
	report.run.printDataCounts(report.cmd, report.warn)
	return report.verdict(err)
}

// dateList prints the date of a header list that was checked, and sets outdated. An object of the active
// epoch shows that the list is later than the old epochs. Without one, only the nodes can tell.
func (r *rotateReport) dateList(cl *client.Client, made time.Time) {
	fmt.Fprintf(cli.Notes(r.cmd), "the header list was made at %s\n", made.UTC().Format(time.RFC3339))
	if r.Verdict(rotation.Policy{AllowSkipped: r.run.allowSkipped, KeysetNamed: r.run.g.KeysetGiven}) != rotation.Empty {
		return
	}

	written, err := inventory.WrittenSince(r.cmd.Context(), cl, r.run.g.Keyset, r.Active, made)
	if !r.run.noneLeft {
		written = slices.DeleteFunc(written, func(epoch int) bool { return epoch >= r.Active.Epoch })
	}
	switch {
	case err != nil:
		r.outdated = fmt.Errorf("cannot ask the nodes what was written after the header list was made: %v", err)
	case len(written) > 0:
		r.outdated = fmt.Errorf("the nodes have seen a write in epoch %d after the header list was made; get a new list, and check again", written[0])
	}
}

// addHeaderCheck lets rotate --check take a header list as its location.
func (r *rotateRun) addHeaderCheck(c *cobra.Command) {
	c.Flags().StringVar(&r.headers, "headers", "", "with --check: check the header `LIST` of a storage party (- for standard input); see \"tae-client token\"")
	c.Args = cobra.MatchAll(r.checkHeadersUsage, c.Args)
}

func (r *rotateRun) checkHeadersUsage(c *cobra.Command, args []string) error {
	switch {
	case !c.Flags().Changed("headers"), c.Flags().Changed("stores"): // which refuses the flag itself
		return nil
	case r.headers == "":
		return app.RejectFlags(c, "is empty", "headers")
	case !r.check:
		return app.RejectFlags(c, "requires --check; `tae-client token issue` makes tokens from a header list", "headers")
	case len(args) > 0:
		return app.RejectFlags(c, "is the location to check; give no other", "headers")
	}
	return errors.Join(
		app.RejectFlags(c, "cannot be combined with --headers; give it to `tae-client token headers`",
			"complete", "read-data", "exclude", "db", "table", "column", "key", "fire-triggers", "db-timeout"),
		app.RejectFlags(c, "cannot be combined with --headers", "reencrypt"))
}
