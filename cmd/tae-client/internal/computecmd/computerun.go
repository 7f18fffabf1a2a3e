package computecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/tae/tae/client"
	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/cmd/tae-client/internal/output"
	"github.com/tae/tae/compute"
	"github.com/tae/tae/internal/base/tabular"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/compute/plan"
)

type computeRunFlags struct {
	output    string
	json, raw bool
	options   compute.RunOptions
}

func computeRunCommand(g *app.Global) *cobra.Command {
	f := &computeRunFlags{}
	c := &cobra.Command{
		Use:   "run DATASET FORMULA TABLE...",
		Short: "Have the nodes evaluate a formula, and print the results as CSV",
		Long: `Have the nodes evaluate an approved formula on encrypted tables, and print the
results as CSV. A row ID that a spreadsheet would run or alter gets a leading apostrophe;
--raw and --json print IDs unchanged.

A node runs one job at a time. The command waits up to 5 minutes for its turn; --timeout
limits the whole run.`,
		Example: "  tae-client compute run -o net.csv pay.yaml pay.formula time.tab hr.tab",
		Args:    computeArgs(3, 2+plan.MaxColumns),
		RunE:    func(c *cobra.Command, args []string) error { return computeExit(f.run(c, g, args)) },
	}
	c.Flags().StringVarP(&f.output, "output", "o", "", "file for the results, mode 0600 (default: standard output)")
	c.Flags().BoolVar(&f.json, "json", false, "print one JSON object")
	c.Flags().BoolVar(&f.raw, "raw", false, "leave row IDs unchanged, for CSV that no spreadsheet will open")
	c.Flags().BoolVar(&f.options.NoVerify, "no-verify", false, "use t nodes instead of 2t-1; any one of them can then alter the results")
	return c
}

func (f *computeRunFlags) run(c *cobra.Command, g *app.Global, args []string) error {
	d, err := loadDefinition(args[0], compute.ParseDataset)
	if err != nil {
		return err
	}
	formula, err := loadDefinition(args[1], d.ParseFormula)
	if err != nil {
		return err
	}
	inputs := []output.Dependency{output.File("dataset", args[0]), output.File("formula", args[1])}
	var tables []*compute.Table
	for _, name := range args[2:] {
		file, err := os.Open(name)
		if err != nil {
			return err
		}
		defer file.Close()
		table, err := openComputeTable(file)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		tables, inputs = append(tables, table), append(inputs, output.File("table", name))
	}
	out, err := g.Output(c, f.output, inputs...)
	if err != nil {
		return err
	}
	return withDataset(c, g, d, func(ctx context.Context, cl *client.Client) error {
		// The file is created first, so that a wrong path does not use up a run of the quota.
		return out.WriteSecret(func(w io.Writer) error {
			result, err := compute.Run(ctx, cl, formula, tables, f.options)
			if err != nil {
				return err
			}
			warnOutvoted(c, result.Faulty)
			fmt.Fprintf(cli.Notes(c), "batch %q: %d rows\n", result.Batch, len(result.IDs))
			return f.write(w, result)
		})
	})
}

func openComputeTable(file *os.File) (*compute.Table, error) {
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, exit.With(exit.Input, errors.New("a table must be a regular file, since it is read once for each node"))
	}
	return compute.OpenTable(file, info.Size())
}

// computeResult has its numbers as strings, which no JSON reader rounds.
type computeResult struct {
	SchemaVersion int                 `json:"schema_version"`
	Batch         string              `json:"batch"`
	IDs           []string            `json:"ids"`
	Values        map[string][]string `json:"values"`
}

func (f *computeRunFlags) write(w io.Writer, r *compute.Result) error {
	if f.raw && !f.json {
		return r.WriteRawCSV(w)
	}
	if !f.json {
		return r.WriteCSV(w)
	}
	report := computeResult{1, r.Batch, r.IDs, map[string][]string{}}
	for _, o := range r.Outputs {
		for _, v := range r.Values[o.Name] {
			report.Values[o.Name] = append(report.Values[o.Name], tabular.FormatNumber(v, o.Decimals))
		}
	}
	return cli.PrintJSON(w, report)
}
